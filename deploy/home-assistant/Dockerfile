# The Supervisor builds this when the app is installed. Its context has only this folder.
FROM golang:1.26 AS build
ARG UNIO_VERSION=latest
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
