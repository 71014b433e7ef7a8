# The Supervisor builds this when the app is installed. Its context has only this folder.
FROM golang:1.27 AS build
# This is the commit of the version in config.yaml. With "latest", an update would get the old
# binary from the build cache.
ARG UNIO_VERSION=998a699832a3f23eef1db2e6e1c56db6308e9ed6
# With these settings a board with 1 GB can compile SQLite: see docs/install.md.
RUN CGO_ENABLED=0 GOMAXPROCS=1 GOMEMLIMIT=450MiB \
    go install -trimpath -ldflags=-w -gcflags=github.com/ncruces/...=-dwarf=false \
    github.com/uniomq/unio/cmd/unio@$UNIO_VERSION

FROM scratch
COPY --from=build /go/bin/unio /usr/bin/unio
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /usr/local/go/lib/time/zoneinfo.zip /usr/share/zoneinfo.zip
WORKDIR /tmp
ENV PATH=/usr/bin ZONEINFO=/usr/share/zoneinfo.zip
CMD ["unio", "home-assistant"]
