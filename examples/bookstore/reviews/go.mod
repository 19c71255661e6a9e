module bookstore/reviews

go 1.19
