# A container image with nothing but the broker and its tools. docs/install.md says how to use it.
#   docker build --tag unio .
# The binary has the version of the checkout. --build-arg VERSION=1.2.3 gives it another one.
FROM --platform=$BUILDPLATFORM golang:1.26 AS build
ARG TARGETOS TARGETARCH VERSION
WORKDIR /src
COPY . .
RUN GOOS=$TARGETOS GOARCH=$TARGETARCH packaging/image/files.sh /image "$VERSION"

FROM scratch
COPY --from=build /image /
ENV PATH=/usr/bin ZONEINFO=/usr/share/zoneinfo.zip
EXPOSE 1883 8883
HEALTHCHECK --start-period=30s CMD ["unio", "health", "-c", "/mosquitto/config/mosquitto.conf"]
# The broker begins as root, gives /data to its user, and becomes that user: PUID and PGID, or 1883.
CMD ["mosquitto", "-c", "/mosquitto/config/mosquitto.conf"]
