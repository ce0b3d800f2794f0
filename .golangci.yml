# golangci-lint v2. Every exclusion says why. `make lint` runs it, `make format` applies the formatters.
version: "2"

run:
  timeout: 1h # the first run compiles every package
  tests: true

issues:
  max-issues-per-linter: 0 # show all
  max-same-issues: 0

linters:
  default: none
  enable:
    # correctness
    - errcheck
    - govet
    - staticcheck
    - ineffassign
    - unused
    - errorlint
    - errname
    - nilerr
    - bodyclose
    - rowserrcheck
    - sqlclosecheck
    - noctx
    - contextcheck
    - fatcontext
    - exhaustive
    - durationcheck
    - forcetypeassert
    - makezero
    # clarity
    - gocritic
    - revive
    - godot
    - misspell
    - unconvert
    - unparam
    - wastedassign
    - prealloc
    # tests and metrics
    - usetesting
    - testifylint
    - promlinter
    # house rules
    - nolintlint
    - depguard
    - forbidigo

  settings:
    revive:
      rules:
        - name: exported
          arguments: [disableStutteringCheck] # the names are judged by people: clock.Clock is the field's word
        - name: package-comments
    exhaustive:
      default-signifies-exhaustive: true
      ignore-enum-types: ^likectl/pkg/api/httpapi\.fields$ # a set of bits; each body knows a few of them, the decoder refuses the rest
    nolintlint:
      require-explanation: true
      require-specific: true
    usetesting:
      os-setenv: true
      os-temp-dir: true
      os-create-temp: true
      context-background: true
    testifylint:
      enable-all: true
      disable:
        - require-error # only require is used (forbidigo)
        - expected-actual # guesses from the shape of the arguments, wrongly where a model is the expectation
        - encoded-compare # answers are compared byte by byte: the order of the members is part of what clients see
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^assert\.
          pkg: ^github\.com/stretchr/testify/assert$
          msg: use require, a test that has failed must not go on
        - pattern: ^time\.Sleep$
          pkg: ^time$
          msg: wait for a condition or a channel
        - pattern: ^fmt\.Print(|f|ln)$
          pkg: ^fmt$
          msg: print to an io.Writer that was given
        - pattern: ^log\.
          pkg: ^log$
          msg: log with the injected *slog.Logger
        - pattern: ^context\.(Background|TODO)$
          pkg: ^context$
          msg: only main, tests and drains begin a context; say which in a nolint
        - pattern: ^synctest\.Test$
          pkg: ^testing/synctest$
          msg: use bubbletest.Run, the race detector dies in bubbles on two processors
    depguard:
      rules:
        # The domain stands on nothing.
        likes:
          list-mode: strict
          files:
            - '${config-path}/pkg/likes/**'
            - '!$test'
          allow:
            - $gostd
            - github.com/google/uuid
            - likectl/pkg/likes
        # testcontainers/tools/structure checks the order of the layers. These rules keep the tiers apart.
        tiers-shared:
          list-mode: lax
          files:
            - '${config-path}/tiers/internal/**'
          deny:
            - {pkg: likectl/tiers/tier1, desc: shared code would make one tier import another}
            - {pkg: likectl/tiers/tier2, desc: shared code would make one tier import another}
            - {pkg: likectl/tiers/tier3, desc: shared code would make one tier import another}
            - {pkg: likectl/tiers/tier4, desc: shared code would make one tier import another}
            - {pkg: likectl/tiers/tier5, desc: shared code would make one tier import another}
        tier1:
          list-mode: lax
          files:
            - '${config-path}/tiers/tier1/**'
          deny:
            - {pkg: likectl/tiers/tier2, desc: what two tiers need moves down to pkg}
            - {pkg: likectl/tiers/tier3, desc: what two tiers need moves down to pkg}
            - {pkg: likectl/tiers/tier4, desc: what two tiers need moves down to pkg}
            - {pkg: likectl/tiers/tier5, desc: what two tiers need moves down to pkg}
        tier2:
          list-mode: lax
          files:
            - '${config-path}/tiers/tier2/**'
          deny:
            - {pkg: likectl/tiers/tier1, desc: what two tiers need moves down to pkg}
            - {pkg: likectl/tiers/tier3, desc: what two tiers need moves down to pkg}
            - {pkg: likectl/tiers/tier4, desc: what two tiers need moves down to pkg}
            - {pkg: likectl/tiers/tier5, desc: what two tiers need moves down to pkg}
        tier3:
          list-mode: lax
          files:
            - '${config-path}/tiers/tier3/**'
            - '!$test' # the simulations also run over tier 4's ledger
          deny:
            - {pkg: likectl/tiers/tier1, desc: what two tiers need moves down to pkg}
            - {pkg: likectl/tiers/tier2, desc: what two tiers need moves down to pkg}
            - {pkg: likectl/tiers/tier4, desc: what two tiers need moves down to pkg}
            - {pkg: likectl/tiers/tier5, desc: what two tiers need moves down to pkg}
        tier4:
          list-mode: lax
          files:
            - '${config-path}/tiers/tier4/**'
            - '!$test' # they watch the aggregators of tier 3, which tier 4 runs
          deny:
            - {pkg: likectl/tiers/tier1, desc: what two tiers need moves down to pkg}
            - {pkg: likectl/tiers/tier2, desc: what two tiers need moves down to pkg}
            - {pkg: likectl/tiers/tier3, desc: what two tiers need moves down to pkg}
            - {pkg: likectl/tiers/tier5, desc: what two tiers need moves down to pkg}
        tier5:
          list-mode: lax
          files:
            - '${config-path}/tiers/tier5/**'
          deny:
            - {pkg: likectl/tiers/tier1, desc: what two tiers need moves down to pkg}
            - {pkg: likectl/tiers/tier2, desc: what two tiers need moves down to pkg}
            - {pkg: likectl/tiers/tier3, desc: what two tiers need moves down to pkg}
            - {pkg: likectl/tiers/tier4, desc: what two tiers need moves down to pkg}
        # One technology each; stores never import each other.
        store-postgres:
          list-mode: lax
          files:
            - '${config-path}/pkg/store/postgres/**'
          deny:
            - {pkg: likectl/pkg/store/sqlite, desc: stores never import each other}
            - {pkg: likectl/pkg/store/redis, desc: stores never import each other}
            - {pkg: likectl/pkg/store/kafka, desc: stores never import each other}
            - {pkg: likectl/pkg/store/cassandra, desc: stores never import each other}
        store-sqlite:
          list-mode: lax
          files:
            - '${config-path}/pkg/store/sqlite/**'
          deny:
            - {pkg: likectl/pkg/store/postgres, desc: stores never import each other}
            - {pkg: likectl/pkg/store/redis, desc: stores never import each other}
            - {pkg: likectl/pkg/store/kafka, desc: stores never import each other}
            - {pkg: likectl/pkg/store/cassandra, desc: stores never import each other}
        store-redis:
          list-mode: lax
          files:
            - '${config-path}/pkg/store/redis/**'
          deny:
            - {pkg: likectl/pkg/store/postgres, desc: stores never import each other}
            - {pkg: likectl/pkg/store/sqlite, desc: stores never import each other}
            - {pkg: likectl/pkg/store/kafka, desc: stores never import each other}
            - {pkg: likectl/pkg/store/cassandra, desc: stores never import each other}
        store-kafka:
          list-mode: lax
          files:
            - '${config-path}/pkg/store/kafka/**'
          deny:
            - {pkg: likectl/pkg/store/postgres, desc: stores never import each other}
            - {pkg: likectl/pkg/store/sqlite, desc: stores never import each other}
            - {pkg: likectl/pkg/store/redis, desc: stores never import each other}
            - {pkg: likectl/pkg/store/cassandra, desc: stores never import each other}
        store-cassandra:
          list-mode: lax
          files:
            - '${config-path}/pkg/store/cassandra/**'
          deny:
            - {pkg: likectl/pkg/store/postgres, desc: stores never import each other}
            - {pkg: likectl/pkg/store/sqlite, desc: stores never import each other}
            - {pkg: likectl/pkg/store/redis, desc: stores never import each other}
            - {pkg: likectl/pkg/store/kafka, desc: stores never import each other}
        # A driver stays in its store (tests and the real servers under testcontainers may use it).
        driver-postgres:
          list-mode: lax
          files:
            - '$all'
            - '!$test'
            - '!${config-path}/pkg/store/postgres/**'
            - '!${config-path}/testcontainers/**'
            - '!${config-path}/benchmarks/{harness,peers,tiers}/**'
            - '!${config-path}/pkg/likectl/likepgx/**' # it passes the caller's pool on
          deny:
            - {pkg: github.com/jackc/pgx, desc: only pkg/store/postgres knows this driver}
        driver-sqlite:
          list-mode: lax
          files:
            - '$all'
            - '!$test'
            - '!${config-path}/pkg/store/sqlite/**'
            - '!${config-path}/testcontainers/**'
          deny:
            - {pkg: modernc.org/sqlite, desc: only pkg/store/sqlite knows this driver}
        driver-redis:
          list-mode: lax
          files:
            - '$all'
            - '!$test'
            - '!${config-path}/pkg/store/redis/**'
            - '!${config-path}/testcontainers/**'
            - '!${config-path}/benchmarks/{harness,peers,tiers}/**'
          deny:
            - {pkg: github.com/redis/go-redis, desc: only pkg/store/redis knows this driver}
            - {pkg: github.com/alicebob/miniredis, desc: only pkg/store/redis knows this driver}
        driver-kafka:
          list-mode: lax
          files:
            - '$all'
            - '!$test'
            - '!${config-path}/pkg/store/kafka/**'
            - '!${config-path}/testcontainers/**'
            - '!${config-path}/benchmarks/tiers/**'
          deny:
            - {pkg: github.com/segmentio/kafka-go, desc: only pkg/store/kafka knows this driver}
            - {pkg: github.com/twmb/franz-go, desc: only pkg/store/kafka knows this driver}
        driver-cassandra:
          list-mode: lax
          files:
            - '$all'
            - '!$test'
            - '!${config-path}/pkg/store/cassandra/**'
            - '!${config-path}/testcontainers/**'
          deny:
            - {pkg: github.com/gocql/gocql, desc: only pkg/store/cassandra knows this driver}
        database-sql:
          list-mode: lax
          files:
            - '$all'
            - '!$test'
            - '!${config-path}/pkg/store/postgres/**'
            - '!${config-path}/pkg/store/sqlite/**'
            - '!${config-path}/pkg/serving/spool/**'
          deny:
            - {pkg: database/sql, desc: only the SQL stores and the spool speak SQL}
            - {pkg: github.com/pressly/goose, desc: the schema lies beside the queries}
        # Configuration and commands.
        viper:
          list-mode: lax
          files:
            - '$all'
            - '!${config-path}/pkg/config/**'
            - '!${config-path}/cmd/**'
          deny:
            - {pkg: github.com/spf13/viper, desc: configuration reaches other packages as plain structs}
        cobra:
          list-mode: lax
          files:
            - '$all'
            - '!${config-path}/cmd/**'
          deny:
            - {pkg: github.com/spf13/cobra, desc: commands are parsed in cmd only}
        # Test code never gets into the program. Folders named ...test hold suites that several packages run.
        tests:
          list-mode: lax
          files:
            - '$all'
            - '!$test'
            - '!${config-path}/**/*test/**'
            - '!${config-path}/testcontainers/**'
            - '!${config-path}/benchmarks/{harness,peers,tiers}/**' # they measure real servers, and start them
          deny:
            - {pkg: testing, desc: test code only}
            - {pkg: github.com/stretchr/testify, desc: test code only}
            - {pkg: github.com/testcontainers, desc: test code only}
            - {pkg: github.com/Shopify/toxiproxy, desc: test code only}
            - {pkg: github.com/rogpeppe/go-internal, desc: test code only}
            - {pkg: github.com/anishathalye/porcupine, desc: test code only}
            - {pkg: pgregory.net/rapid, desc: test code only}
            - {pkg: go.uber.org/goleak, desc: test code only}
            - {pkg: likectl/testcontainers, desc: test code only}

  exclusions:
    warn-unused: false
    rules:
      # Tests, and the servers that tests run, begin contexts of their own: a clean-up must outlive the test's context.
      - path: (_test\.go|^testcontainers/.*\.go|test/[^/]+\.go)$
        linters: [forbidigo]
        text: context\.(Background|TODO)
      - path: (_test\.go|^testcontainers/.*\.go|test/[^/]+\.go)$
        linters: [usetesting, contextcheck]
        text: (context\.Background|pass the context parameter|Non-inherited new context)
      # main begins the program's context.
      - path: ^cmd/[^/]+/main\.go$
        linters: [forbidigo]
        text: context\.Background
      # Listening on a loopback port and running a local command in a test need no cancellation.
      - path: (_test\.go|^testcontainers/.*\.go)$
        linters: [noctx]
      - path: ^testcontainers/support/bubbletest/
        linters: [forbidigo]
        text: synctest\.Test
      # In a bubble a sleep moves the virtual clock; `make lint` looks for sleeps in tests without one.
      - path: _test\.go$
        linters: [forbidigo]
        text: time\.Sleep
      # A test binary that runs itself as a child process speaks on its standard output.
      - path: _test\.go$
        linters: [forbidigo]
        text: fmt\.Print
      # It is the argument of require.EventuallyWithT.
      - path: _test\.go$
        linters: [forbidigo]
        text: assert\.CollectT
      # A test's slices need no size.
      - path: (_test\.go|test/[^/]+\.go)$
        linters: [prealloc]
      # A benchmark may pace itself.
      - path: ^benchmarks/
        linters: [forbidigo]
        text: time\.Sleep

formatters:
  enable:
    - gofumpt
    - gci
  settings:
    gofumpt:
      module-path: likectl # has no dot, and would be taken for the standard library
      extra-rules: true
    gci:
      sections: [standard, default, localmodule]
