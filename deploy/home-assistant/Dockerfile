# The Supervisor builds this when the app is installed. Its context has only this folder.
FROM golang:1.26 AS build
RUN CGO_ENABLED=0 go install -trimpath github.com/uniomq/unio/cmd/unio@latest

FROM scratch
COPY --from=build /go/bin/unio /usr/bin/unio
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /usr/local/go/lib/time/zoneinfo.zip /usr/share/zoneinfo.zip
WORKDIR /tmp
ENV PATH=/usr/bin ZONEINFO=/usr/share/zoneinfo.zip
CMD ["unio", "home-assistant"]
