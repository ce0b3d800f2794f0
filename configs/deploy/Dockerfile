# likectl as an image: docker build -f configs/deploy/Dockerfile -t likectl .
ARG GO=golang:1.26
FROM $GO AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags='-s -w' -o /out/likectl ./cmd/likectl && cp -r configs /out/configs && mkdir -m 1777 /out/tmp && mkdir /data

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
# /tmp is for `restore` and `import`, which keep piped input there.
COPY --from=build /out /
# The secret that signs tokens, the spool, the embedded database: keep it.
COPY --from=build --chown=65532:65532 /data /data
VOLUME /data
USER 65532:65532
ENV LIKECTL_DATA=/data LIKECTL_LISTEN=0.0.0.0:8080
EXPOSE 8080
ENTRYPOINT ["/likectl"]
CMD ["serve"]
