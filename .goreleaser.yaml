# `make release` builds all files of a release. docs/install.md lists them, and docs/adr/0040 has
# the reasons for these tools. All files have the time of the commit, which the Makefile gives as
# COMMIT_DATE and SOURCE_DATE_EPOCH.
version: 2
project_name: unio
dist: bin/release

snapshot: # a commit without a tag
  version_template: '{{ envOrDefault "VERSION" (print (mustReadFile "cmd/unio/coming_version.txt") "-dev." .Env.SOURCE_DATE_EPOCH) }}'

before:
  hooks:
    - rm -rf bin/generated bin/packages
    # With the settings of the builds, so that it shares their compiled packages in any folder.
    - env CGO_ENABLED=0 go run -trimpath ./packaging/generate -version {{ .Version }} -date {{ .Env.COMMIT_DATE }} -commit {{ .FullCommit }} bin/generated

# All builds have the same settings. With FEW=1 in the environment only the first one is made: the
# tests need no more.
builds:
  - &build
    id: tested
    main: ./cmd/unio
    binary: unio
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    ldflags: ["-s -w -X main.version={{ .Version }}"]
    mod_timestamp: "{{ .Env.SOURCE_DATE_EPOCH }}"
    targets: [linux_amd64, windows_amd64]
    hooks:
      post:
        - cmd: packaging/extras.sh {{ .Path }} {{ .Os }} {{ .Arch }}{{ .Arm }}
          env: ["VERSION={{ .Version }}"]
  - <<: *build
    id: others
    skip: '{{ ne (envOrDefault "FEW" "") "" }}'
    targets:
      - linux_arm64
      - linux_arm_6
      - linux_386
      - darwin_amd64
      - darwin_arm64
      - windows_arm64
      - freebsd_amd64
      - freebsd_arm64

archives:
  - name_template: "unio_{{ .Version }}_{{ .Os }}_{{ .Arch }}{{ with .Arm }}v{{ . }}{{ end }}"
    wrap_in_directory: true
    format_overrides: [{goos: windows, formats: [zip]}]
    builds_info: &info {owner: root, group: root, mtime: "{{ .Env.COMMIT_DATE }}"}
    files:
      - {src: NOTICE, info: *info}
      - {src: bin/generated/doc, dst: ., info: *info} # the manual, examples and LICENSE
      - {src: bin/generated/THIRD-PARTY-LICENSES, dst: ., strip_parent: true, info: *info}
      - {src: bin/generated/completions/*, dst: completions, strip_parent: true, info: *info}
      - {src: bin/generated/man/*, dst: man, strip_parent: true, info: *info}
      - src: "bin/generated/sbom/{{ .Os }}_{{ .Arch }}{{ .Arm }}.cdx.json"
        dst: sbom.cdx.json
        info: *info

checksum:
  name_template: SHA256SUMS
  extra_files: [{glob: bin/packages/*}]

release:
  github: {owner: uniomq, name: unio}
  draft: true
  extra_files: [{glob: bin/packages/*}]

changelog:
  disable: true # CHANGELOG.md has it

brews:
  - name: unio
    homepage: https://github.com/uniomq/unio
    description: MQTT broker that is a drop-in for Mosquitto
    license: Apache-2.0
    repository: {owner: uniomq, name: homebrew-tap}
    skip_upload: true
    install: |
      bin.install "unio"
      man1.install Dir["man/*.1.gz"]
      man5.install Dir["man/*.5.gz"]
      bash_completion.install "completions/unio"
      zsh_completion.install "completions/_unio"
      fish_completion.install "completions/unio.fish"
      [etc/"unio/conf.d", var/"unio", var/"log"].each(&:mkpath)
      conf = "packaging/unio.homebrew.conf"
      inreplace conf, "@ETC@", etc.to_s
      inreplace conf, "@VAR@", var.to_s
      (etc/"unio").install conf => "unio.conf" unless (etc/"unio/unio.conf").exist?
    service: |
      run [opt_bin/"unio", "-c", etc/"unio/unio.conf"]
      keep_alive true
      error_log_path var/"log/unio.log"
    test: |
      assert_match version.to_s, shell_output("#{bin}/unio version")

winget:
  - name: unio
    publisher: Unio
    publisher_url: https://github.com/uniomq
    homepage: https://github.com/uniomq/unio
    short_description: MQTT broker that is a drop-in for Mosquitto
    license: Apache-2.0
    license_url: https://github.com/uniomq/unio/blob/main/LICENSE
    repository: {owner: uniomq, name: winget-pkgs}
    skip_upload: true
