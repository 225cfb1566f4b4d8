# golangci-lint v2; the version is pinned in tools/lint/go.mod ("make lint").
# House rules that are ours (layers, pure cores, sizes, docs) are tests in internal/tidy.
version: "2"

linters:
  default: none
  enable:
    - bodyclose
    - copyloopvar
    - depguard
    - errcheck
    - errorlint
    - forbidigo
    - govet
    - ineffassign
    - intrange
    - misspell
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unused
    - usestdlibvars
    - wastedassign
  settings:
    depguard:
      rules:
        all:
          deny:
            - pkg: github.com/stretchr/testify
              desc: plain testing and go-cmp read better in a failure
            - pkg: io/ioutil
              desc: gone since Go 1.16
            - pkg: github.com/sirupsen/logrus
              desc: log/slog
            - pkg: go.uber.org/zap
              desc: log/slog
    errcheck:
      exclude-functions:
        # Writing a line to a person: there is nobody to tell when it fails.
        - fmt.Fprintf
        - fmt.Fprintln
        - fmt.Fprint
        # Socket options: a socket that refuses them fails at its next read or write.
        - (net.Conn).SetDeadline
        - (net.Conn).SetReadDeadline
        - (net.Conn).SetWriteDeadline
        - (*net.conn).SetReadBuffer
        - (*net.conn).SetWriteBuffer
        - (*net.TCPConn).CloseWrite
        - (*crypto/tls.Conn).CloseWrite
    errorlint:
      errorf: false # a second error may be told without being wrapped
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^kadm\.Client\.BrokerMetadata$
          msg: kadm repeats the client's list for five minutes; send a Metadata request, or call testkit.Brokers
        - pattern: ^kadm\.Client\.ApiVersions$
          msg: kadm asks the brokers of the client's list, which may be five minutes old; call Ping first
    govet:
      enable:
        - nilness
        - unusedwrite
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: error-naming
        - name: error-return
        - name: errorf
        - name: exported
          arguments: [disableStutteringCheck] # record.RecordError is Kafka's name
        - name: increment-decrement
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
    staticcheck:
      checks:
        - all
        - -ST1003 # Ts is a word here, as in maxTs
        - -ST1000 # package comments: internal/tidy
        - -QF1* # quick fixes are a matter of taste
  exclusions:
    warn-unused: false
    rules:
      - path: _test\.go
        linters:
          - bodyclose
          - errcheck # a test that needs the effect fails without it
          - errorlint
          - revive
      - linters: [errcheck]
        source: '^\s*defer '
      - linters: [errcheck]
        source: '\.Close\(\)$'

formatters:
  enable:
    - gofmt
    - goimports
  settings:
    goimports:
      local-prefixes:
        - github.com/tidemark-io/tidemark

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
