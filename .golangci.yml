version: "2"

run:
  timeout: 30m

linters:
  default: none
  enable:
    - bodyclose
    - depguard
    - errcheck
    - errorlint
    - exhaustive
    - govet
    - ineffassign
    - lll
    - misspell
    - modernize
    - nolintlint
    - revive
    - sloglint
    - staticcheck
    - unconvert
    - unused
    - usetesting
  settings:
    depguard:
      rules:
        main:
          # which package may use which module is internal/arch's; this names what nobody may use
          deny:
            - pkg: io/ioutil
              desc: deprecated
            - pkg: math/rand$
              desc: use math/rand/v2
            - pkg: log$
              desc: use log/slog
    errcheck:
      exclude-functions:
        - (io.Closer).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (*os.File).Close
        - os.RemoveAll
        # it fails the test itself, and returns a reason code
        - (*github.com/uniomq/unio/internal/testkit/servertest.Client).Publish
    exhaustive:
      default-signifies-exhaustive: true
      # large sets of which a switch picks a few
      ignore-types: mqtt\.(ReasonCode|PropertyID)$
      # not a packet type: it stands for the properties of a will
      ignore-constants: mqtt\.will$
    lll:
      line-length: 100
      tab-width: 4
    misspell:
      ignore-rules:
        - mosquitto
    modernize:
      disable:
        # A literal may name its embedded struct, which shows where the fields come from.
        - embedlit
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: dot-imports
        - name: error-naming
        - name: error-return
        - name: errorf
        - name: exported
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: superfluous-else
        - name: time-naming
        - name: unreachable-code
        - name: var-declaration
    sloglint:
      attr-only: true
    staticcheck:
      checks: ["all", "-ST1000", "-ST1003"]
    usetesting:
      os-mkdir-temp: false # paths of Unix sockets must be short
  exclusions:
    rules:
      # what a test or a system call returns is the error itself, never wrapped
      - linters: [errorlint]
        path: _test\.go$
      # the deprecation of the cluster's plumbing is for embedders; the server itself is built on it
      - linters: [staticcheck]
        text: "SA1019: .* It is internal to Unio's cluster"
      # a long text stays in one piece, so that it can be found; so does a directive with its reason
      - linters: [lll]
        source: '"([^"\\]|\\.){45,}"|`.{45,}|//nolint:'
    presets:
      - common-false-positives
      - std-error-handling

formatters:
  enable:
    - gofumpt
    - gci
  settings:
    gci:
      sections:
        - standard
        - default
        - prefix(github.com/uniomq/unio)
    gofumpt:
      module-path: github.com/uniomq/unio

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
