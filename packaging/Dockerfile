# Runs an agent under any user id. The archive comes from `npm run package`:
#
#   docker build --file packaging/Dockerfile --tag grapevine build
#
# An agent serves programs on its host: share their network (--network=host, or a common pod), and
# mount a volume at /var/lib/grapevine. The chart in packaging/kubernetes runs the same image.
FROM debian:bookworm-slim AS unpacked
COPY grapevine-*-linux-*.tar.gz /tmp/
RUN case $(uname -m) in x86_64) target=linux-x64 ;; aarch64) target=linux-arm64 ;; esac \
  && mkdir /opt/grapevine \
  && tar -xzf /tmp/grapevine-*-"$target".tar.gz --strip-components=1 -C /opt/grapevine

FROM debian:bookworm-slim
COPY --from=unpacked /opt/grapevine /opt/grapevine
# Capture loads its rules with this library.
RUN apt-get update && apt-get install --yes --no-install-recommends libnftables1 \
  && rm -rf /var/lib/apt/lists/* \
  && ln -s /opt/grapevine/grapevine /usr/local/bin/grapevine \
  && install --directory --mode=1777 /var/lib/grapevine /run/grapevine
ENV GRAPEVINE_DATA_DIR=/var/lib/grapevine GRAPEVINE_SOCKET=/run/grapevine/agent.sock \
  GRAPEVINE_VIP=127.77.0.0/16
USER 10001
ENTRYPOINT ["grapevine"]
CMD ["agent"]
