# This machine's Go, with the certificates by which it reaches the module proxy.
FROM debian:bookworm
COPY go /usr/local/go
COPY ca-certificates.crt /etc/ssl/certs/
ENV PATH=/usr/local/go/bin:/usr/bin:/bin
