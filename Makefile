# The source of truth for building and checking. `make help` lists the targets.
SHELL := /bin/bash
.DEFAULT_GOAL := help

# Without -trimpath every clone would compile the project anew.
export GOFLAGS := $(filter-out -trimpath,$(shell go env GOFLAGS)) -trimpath
# Expanded only where it is used: tools.sh needs bash 4, which macOS lacks.
LINT = $(shell testcontainers/scripts/tools.sh --path golangci-lint)
# A count, not a duration: at a deadline the fuzzing coordinator can report its own
# "context deadline exceeded" as a failure without an input (golang/go#75804).
# Inputs are made smaller by count too: else one that is merely new can take a minute.
FUZZ_INPUTS ?= 10000
FUZZ_SECONDS ?= 0
# Stack traces and profiles work without symbols. `make build GO_LDFLAGS=` keeps them for a debugger.
GO_LDFLAGS ?= -s -w
PREFIX ?= /usr/local
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
LIKECTL := bin/likectl
SHARE = $(DESTDIR)$(PREFIX)/share
# The packages everything else stands on: `quick` runs them under the race detector.
CORE := $(foreach p,$(wildcard pkg/likes pkg/base/clock pkg/store/fold pkg/store/listing pkg/base/batch testcontainers/support/memory),./$(p)/...)

.PHONY: help
help: ## list the targets
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | awk -F ':.*## ' '{printf "  %-18s %s\n", $$1, $$2}'

.PHONY: build
build: ## build bin/likectl
	go build -buildvcs=auto -ldflags='$(GO_LDFLAGS)' -o bin/likectl ./cmd/likectl

.PHONY: install
install: build ## install the binary, manual, examples, man pages, completions, alert rules and Grafana dashboard under PREFIX (/usr/local)
	install -d "$(DESTDIR)$(PREFIX)/bin"
	install bin/likectl "$(DESTDIR)$(PREFIX)/bin"
	@$(MAKE) -s install-files

# What a package has besides the binary.
.PHONY: install-files
install-files:
	install -d "$(SHARE)"/{likectl,bash-completion/completions,zsh/site-functions,fish/vendor_completions.d}
	install -m 644 configs/alerts/*.rules.yml "$(SHARE)/likectl"
	install -m 644 configs/grafana/likectl.json "$(SHARE)/likectl/grafana.json"
	@find *.md docs configs -type f ! -name '*.go' | while read -r file; do \
		to="$(SHARE)/doc/likectl/$$file"; mode=644; [ ! -x "$$file" ] || mode=755; \
		install -d "$${to%/*}" && install -m $$mode "$$file" "$$to" || exit 1; \
	done
	umask 022 && $(LIKECTL) man --doc-dir "$(PREFIX)/share/doc/likectl" "$(SHARE)/man/man1" && \
	$(LIKECTL) completion bash >"$(SHARE)/bash-completion/completions/likectl" && \
	$(LIKECTL) completion zsh >"$(SHARE)/zsh/site-functions/_likectl" && \
	$(LIKECTL) completion fish >"$(SHARE)/fish/vendor_completions.d/likectl.fish"

.PHONY: uninstall
uninstall: ## remove what install has put under PREFIX
	rm -rf "$(SHARE)/doc/likectl"
	rm -f "$(DESTDIR)$(PREFIX)/bin/likectl" "$(SHARE)"/{likectl/{*.rules.yml,grafana.json},man/man1/likectl{,-*}.1} \
		"$(SHARE)"/{bash-completion/completions/likectl,zsh/site-functions/_likectl,fish/vendor_completions.d/likectl.fish}

.PHONY: dist
dist: ## build static binaries, Debian packages and checksums into dist/; PLATFORMS=linux/amd64 builds only that
	configs/deploy/dist.sh $(PLATFORMS)

.PHONY: run
run: build ## build and start the service
	bin/likectl serve --embedded

.PHONY: quick
quick: format-check ## formatting, vet and the short tests of all packages, without root or Docker
	go vet ./...
	go test -short -vet=off -p 4 $$(go list ./... | grep -v /testcontainers/e2e/migratetest)
	@if [ "$$(go env CGO_ENABLED)" = 1 ]; then go test -short -vet=off -race $(CORE); else echo "race detector not run: it needs a C compiler"; fi
	@if [ -x $(LINT) ]; then testcontainers/scripts/lint.sh; else echo "lint not run: make tools installs it"; fi

.PHONY: test
test: ## the quick tests, all tiers embedded and, with Docker, on real servers. PARTS="race lint" and SINCE=main choose from test-all
	SINCE='$(SINCE)' testcontainers/scripts/test.sh $(if $(PARTS)$(SINCE),$(PARTS),--first)

.PHONY: test-all
test-all: ## every check; installs what it needs (Debian, root, Go). PARTS="race lint" runs only those, SINCE=main what a change affects
	SINCE='$(SINCE)' testcontainers/scripts/test.sh $(PARTS)

.PHONY: test-again
test-again: ## after a red test-all or .ci/run: the parts that have not passed, and what the changes since then affect
	testcontainers/scripts/test.sh --again

.PHONY: nightly
nightly: ## the long and random runs; SHARD=name runs one of at most 30 minutes, SHARD=--list names them
	testcontainers/scripts/nightly.sh $(SHARD)

.PHONY: bench-peers
bench-peers: ## tier 1 beside plain Postgres, Redis and PocketBase, 20 minutes; SHORT=1: 3 minutes, to see that it works
	go run ./benchmarks/peers $(if $(SHORT),,-full)

.PHONY: bench-steps
bench-steps: ## the README's table and plot: what each tier buys beside the SQL service; 80 to 140 minutes
	go run ./benchmarks/tiers -only '^steps' -length 15s -out benchmarks/results/steps

.PHONY: bench-tiers
bench-tiers: ## all tiers beside the SQL service, on a store with years of likes; 30 minutes
	go run ./benchmarks/tiers -only '^old' -rounds 1 -length 40s -out benchmarks/results/old

.PHONY: bench-disk
bench-disk: ## what each tier carries when the disks are the limit; 30 minutes
	go run ./benchmarks/tiers -only '^disk' -rounds 1 -length 12s -out benchmarks/results/disk

.PHONY: bench-costs
bench-costs: ## peak rates and CPU costs on a million items; 25 minutes
	go run ./benchmarks/tiers -only '^(large|fleet)' -java-warmup 30s -out benchmarks/results/costs

.PHONY: fuzz
fuzz: ## run every fuzz target for FUZZ_INPUTS (10000) inputs at a time, for at least FUZZ_SECONDS (0)
	@grep -rHoE --include='*_test.go' 'func Fuzz\w+' cmd tiers migrate pkg benchmarks testcontainers | sed 's/func //' | sort -u | \
	while IFS=: read -r file name; do \
		echo "$$name ($${file%/*})"; end=$$((SECONDS + $(FUZZ_SECONDS))); \
		until go test -run '^$$' -fuzz "^$$name\$$" -fuzztime $(FUZZ_INPUTS)x -fuzzminimizetime 100x "./$${file%/*}" || exit 1; [ $$SECONDS -ge $$end ]; do :; done || exit 1; \
	done

.PHONY: lint
lint: linter format-check ## run golangci-lint with .golangci.yml, and check import groups
	go run ./testcontainers/tools/structure
	testcontainers/scripts/lint.sh
	@sleeping=$$(grep -lr --include='*_test.go' 'time\.Sleep(' . | xargs -r grep -L 'bubbletest\.Run('); \
	[ -z "$$sleeping" ] || { echo "a test waits for a condition, and sleeps only in a bubble of virtual time:"; echo "$$sleeping"; exit 1; }

.PHONY: reference
reference: ## write docs/reference from the commands, keys, routes and metrics in the code
	go test ./cmd/internal/commands -run TestTheReferenceIsCurrent -update

.PHONY: format
format: linter ## rewrite the code the way `lint` wants it
	$(LINT) fmt

.PHONY: format-check
format-check:
	@unformatted=$$(gofmt -l $$(git ls-files -co --exclude-standard '*.go')); \
	[ -z "$$unformatted" ] || { echo "run make format for:"; echo "$$unformatted"; exit 1; }

.PHONY: tools
tools: ## install the pinned tools into the user's cache where they are missing
	@testcontainers/scripts/tools.sh

.PHONY: linter
linter:
	@testcontainers/scripts/tools.sh golangci-lint >/dev/null

.PHONY: images
images: ## install and start Docker, pull or build the images the tests use
	testcontainers/images/setup.sh

.PHONY: clean-containers
clean-containers: ## remove all containers that tests have left behind
	testcontainers/images/clean.sh 0
