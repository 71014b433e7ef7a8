# The deb and the rpm. packaging/extras.sh sets the variables.
name: unio
arch: ${PACKAGE_ARCH}
version: ${VERSION}
section: net
maintainer: The Unio developers <unio@uniomq.github.io>
homepage: https://github.com/uniomq/unio
license: Apache-2.0
description: |
  MQTT broker that is a drop-in for Mosquitto
  Unio is an MQTT broker for MQTT 3.1, 3.1.1 and 5.0. It reads mosquitto.conf, and its tools have
  the options of Mosquitto's. What it has acknowledged survives a crash and a power cut.
umask: 0o022
recommends: [ca-certificates]
suggests: [logrotate]

contents:
  - {expand: true, src: "${BINARY}", dst: /usr/bin/unio, file_info: {mode: 0755}}
  - src: packaging/replace-mosquitto.sh
    dst: /usr/sbin/unio-replace-mosquitto
    file_info: {mode: 0755}
  # Root writes here. The setgid bit lets the broker read new files, too, such as those of
  # `unio passwd`.
  - {dst: /etc/unio, type: dir, file_info: {mode: 02750, group: unio}}
  - {dst: /etc/unio/conf.d, type: dir, file_info: {mode: 02750, group: unio}}
  - src: packaging/unio.conf
    dst: /etc/unio/unio.conf
    type: config|noreplace
    file_info: {mode: 0640, group: unio}
  - {dst: /var/lib/unio, type: dir, file_info: {mode: 0750, owner: unio, group: unio}}
  - {dst: /var/log/unio, type: dir, file_info: {mode: 0750, owner: unio, group: unio}}
  - {src: packaging/unio.service, dst: /usr/lib/systemd/system/unio.service}
  - {src: packaging/unio.socket, dst: /usr/lib/systemd/system/unio.socket}
  - {src: packaging/unio.logrotate, dst: /etc/logrotate.d/unio, type: config|noreplace}
  - {src: packaging/fail2ban.conf, dst: /etc/fail2ban/filter.d/unio.conf, type: config|noreplace}
  - {expand: true, src: "${GENERATED}/man/*.1.gz", dst: /usr/share/man/man1/}
  - {expand: true, src: "${GENERATED}/man/unio.conf.5.gz", dst: /usr/share/man/man5/unio.conf.5.gz}
  - expand: true
    src: "${GENERATED}/completions/unio"
    dst: /usr/share/bash-completion/completions/unio
  - expand: true
    src: "${GENERATED}/completions/_unio"
    dst: /usr/share/zsh/vendor-completions/_unio
  - expand: true
    src: "${GENERATED}/completions/unio.fish"
    dst: /usr/share/fish/vendor_completions.d/unio.fish
  - {src: LICENSE, dst: /usr/share/doc/unio/copyright}
  - {src: NOTICE, dst: /usr/share/doc/unio/NOTICE}
  - expand: true
    src: "${GENERATED}/THIRD-PARTY-LICENSES"
    dst: /usr/share/doc/unio/THIRD-PARTY-LICENSES
  - {expand: true, src: "${SBOM}", dst: /usr/share/doc/unio/sbom.cdx.json}
  # Without a final slash in dst, the files keep their folders.
  - {expand: true, src: "${GENERATED}/doc", dst: /usr/share/doc/unio}

scripts:
  preinstall: packaging/scripts/preinstall.sh
  postinstall: packaging/scripts/postinstall.sh
  preremove: packaging/scripts/preremove.sh
  postremove: packaging/scripts/postremove.sh

rpm:
  summary: MQTT broker that is a drop-in for Mosquitto
  buildhost: localhost
