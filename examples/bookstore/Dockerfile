# One image for all four services:
#
#   docker build --tag localhost/bookstore:1 examples/bookstore
FROM golang:1 AS build
COPY . /shop
RUN CGO_ENABLED=0 go -C /shop/reviews build -o reviews

FROM node:24-bookworm-slim
RUN apt-get update && apt-get install --yes --no-install-recommends python3 curl \
  && rm -rf /var/lib/apt/lists/*
COPY --from=build /shop /shop
USER 1000
