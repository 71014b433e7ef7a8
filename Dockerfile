# A container image that replaces eclipse-mosquitto. docs/install.md says how to use it.
#   docker build --tag unio .
# The binary has the version of the checkout. --build-arg VERSION=1.2.3 gives it another one.

# Mosquitto's image has this base, so scripts and health checks find the same shell and tools.
FROM alpine:3.23 AS base

# Only BuildKit sets BUILDPLATFORM, TARGETOS and TARGETARCH. Docker's older builder gets the
# defaults, and builds for the processor that it runs on.
FROM --platform=${BUILDPLATFORM:-linux} golang:1.27 AS build
ARG TARGETOS TARGETARCH VERSION
WORKDIR /src
COPY . .
COPY --from=base /etc/passwd /etc/group /image/etc/
RUN GOOS=$TARGETOS GOARCH=$TARGETARCH packaging/image/files.sh /image "$VERSION"

FROM base
COPY --from=build /image /
# Docker mounts the shorter path first. So a volume that the user mounts at /mosquitto/data covers
# this one, whereas a volume declared there would cover the user's at /data.
VOLUME ["/data", "/log"]
# A configuration without a persistence line stores its data here.
ENV UNIO_DEFAULT_DATA=/data
# Bridges keep their client ids, although each container has another host name.
ENV UNIO_KEEP_BRIDGE_IDS=true
EXPOSE 1883 8883 9883
HEALTHCHECK --start-period=30s CMD ["/docker-healthcheck.sh"]
ENTRYPOINT ["/docker-entrypoint.sh"]
# The broker begins as root, gives /data to its user, and becomes that user: PUID and PGID, or 1883.
CMD ["/usr/sbin/mosquitto", "-c", "/mosquitto/config/mosquitto.conf"]
