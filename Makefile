# Unio. `make` lists the targets. Tools come from tools/go.mod; nothing needs to be installed but
# Go, and for the tests with the build tag e2e the packages that CONTRIBUTING.md lists.

# All targets compile with the same settings, so they share the build cache.
export CGO_ENABLED = 0
export GOFLAGS := $(filter-out -trimpath,$(shell go env GOFLAGS)) -trimpath

TOOL = go tool -modfile=tools/go.mod
RELEASE_TOOL = go tool -modfile=tools/release/go.mod
FUZZTIME ?= 20s
# The other modules with Go code. What they had in this commit is not linted.
SIDE_MODULES = bench/peers deploy tools
SIDE_SINCE = d502664ff45c5fe6a53ff92dbdefd628be994d50
NEWEST_RELEASE = $(lastword $(shell tail -n 1 internal/e2e/compat/releases.txt))

# The race detector needs cgo, but what the tests themselves build does not. With the detector, Pebble's
# search for a flipped bit takes minutes: fullsize has it.
RACE_TEST = CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 go test -count=1 -race -vet=off -timeout 30m -skip /BitFlips \
	-exec 'env CGO_ENABLED=0'
CONCURRENT_CORE = ./broker/... ./internal/cluster/... ./internal/things/... ./internal/tenant/... \
	./internal/limit ./internal/flow ./internal/stream ./internal/transport/...
# With the detector, these and store/disk each take minutes. The slice race has them.
SLOW_WITH_RACE = %/internal/cluster/integration %/internal/cluster/routing %/internal/cluster/replica \
	%/internal/things
RACE_PACKAGES = $(filter-out $(SLOW_WITH_RACE),$(shell go list $(CONCURRENT_CORE)))

.DEFAULT_GOAL := help
ROUNDS ?= 100
PLATFORMS = windows/amd64 darwin/arm64 freebsd/amd64 linux/386 linux/arm
.PHONY: help build test e2e fullsize greedy race racebuild racefull compat lint lintmodules lintci platforms types fmt fuzz \
	ledger benchcheck compare growth durable second benchmarks conformance interop sinks crash chaos simulator simulate simcover release vulncheck installtest shipped kubernetes web webtest pictures check

help: ## list the targets
	@sed -n 's/^\([a-z0-9]*\):.*## /\1\t/p' $(MAKEFILE_LIST) | expand -t 14

build: ## build bin/unio
	go build -buildvcs=auto -o bin/unio ./cmd/unio

test: ## run the quick tests, which need only Go
	go test ./...

e2e: ## run the tests that need other programs, root or many processes (the packages that .ci/long installs)
	tools/e2e.sh

fullsize: ## run the randomized and exhaustive tests at full size, without the race detector
	go test -count=1 -vet=off -tags e2e -timeout 30m $$(grep -rl --include='*_test.go' 'testenv\.Sample' . | xargs -n1 dirname | sort -u)

GREED ?= 60s
greedy: ## run a greedy tenant beside a quiet one for GREED, and the same on the public broker; then measure the quiet one's p99
	go test -count=1 -vet=off -tags e2e -timeout 30m -v -bench . -benchtime 1x ./internal/e2e/greedy -greed $(GREED)

race: ## run the quick tests of RACE_PACKAGES, by default the concurrent core, with the race detector
	$(RACE_TEST) -tags pebblegozstd $(RACE_PACKAGES)

racebuild: ## compile what `make race` needs, and run nothing
	CGO_ENABLED=1 go list -race -tags pebblegozstd -export -test $(RACE_PACKAGES) >/dev/null

# internal/arch only reads the source, and `make compat` runs internal/e2e/compat.
racefull: ## run all tests of RACE_PACKAGES with the race detector, also those with the build tag e2e
	$(RACE_TEST) -tags e2e $$(go list -tags e2e $(RACE_PACKAGES) | grep -vE '/internal/(arch|e2e/compat)$$')

compat: ## install the last commit as users do, and try each release against the checkout; COMPAT=-newest tries only the newest release
	go test -count=1 -vet=off -tags e2e -timeout 30m -parallel 4 ./internal/e2e/compat $(COMPAT)

# The linter includes go vet. Its second run is for the files that the build tag e2e excludes.
lint: ## look for formatting, vet, and linter findings, also in other modules whose code is newer than the newest release
	@out=$$($(TOOL) gofumpt -l $$(git ls-files --cached --others --exclude-standard '*.go')); test -z "$$out" || { echo "not gofumpt-clean:"; echo "$$out"; exit 1; }
	@other=$$(git ls-files '*node_modules/*' | head -1); test -z "$$other" || { echo "other people's files are committed: $$other"; exit 1; }
	$(TOOL) golangci-lint run --build-tags e2e ./...
	$(TOOL) golangci-lint run ./internal/testkit/testenv
	@$(MAKE) --no-print-directory lintmodules \
		SIDE_MODULES="$$(for m in $(SIDE_MODULES); do git diff --quiet $(NEWEST_RELEASE) -- "$$m/*.go" || printf '%s ' $$m; done)"

lintmodules: ## lint the other modules
	@lint=$$($(TOOL) -n golangci-lint) && for m in $(SIDE_MODULES); do echo "lint $$m"; \
		(cd $$m && $$lint run --config $(CURDIR)/.golangci.yml --new-from-rev $(SIDE_SINCE) ./...) || exit 1; done

lintci: ## check the scripts and workflows of CI (shellcheck and actionlint)
	shellcheck -x .ci/run .ci/long tools/e2e.sh $(wildcard packaging/shipped/*.sh)
	actionlint

platforms: ## vet what is built for other systems and processors
	@for p in $(PLATFORMS); do echo "go vet for $$p"; GOOS=$${p%/*} GOARCH=$${p#*/} go vet -tags e2e ./... || exit 1; done

types: ## check only the types for those systems, which is much faster
	go build -C tools -o ../bin/typecheck ./typecheck
	bin/typecheck $(PLATFORMS)

fmt: ## format the code
	$(TOOL) golangci-lint fmt ./...

fuzz: ## run each fuzz target for FUZZTIME (20s)
	tools/fuzz.sh $(FUZZTIME)

ledger: ## count what the server needs for each basic operation, and fail if that has grown (valgrind and strace); LEDGER=-quick needs only Go
	go run ./bench/ledger $(LEDGER)

benchcheck: ## compare benchmarks with bench/baseline.txt: more allocations, or much more time, is a failure
	bench/check.sh

compare: ## measure Unio beside other brokers and write docs/benchmarks/README.md; COMPARE=-quick for a look
	go run ./bench/compare $(COMPARE)

growth: ## measure how costs grow, and fairness, and write docs/benchmarks/growth.md
	go run ./bench/compare -growth $(COMPARE)

durable: ## measure what durability costs and write docs/benchmarks/durable.md
	go run ./bench/compare -durable $(COMPARE)

second: ## have mosquitto_pub, mosquitto_sub and tsung (Debian's) measure Unio and mosquitto, and write docs/benchmarks/second.md
	go run ./bench/compare -second $(COMPARE)

benchmarks: ## write these four pages from one build; it keeps its results in bin/benchmarks, and continues them
	go run ./bench/compare -all -rounds 5 -results bin/benchmarks $(COMPARE)

conformance: build ## run the .mqtt scripts over a socket against bin/unio
	tools/conformance.sh

interop: ## drive other projects' clients and servers against unio: a part of e2e
	go test -count=1 -tags e2e ./internal/e2e/interop/...

# The servers run as nobody, who may not be able to read the checkout.
SERVERS ?= /var/tmp/servers-for-unio
sinks: ## hold all sinks to their contract, with long outages (micromamba, and the packages of .ci/long)
	test -x $(SERVERS)/bin/opensearch || \
		micromamba create -y -q -p $(SERVERS) -c conda-forge mysql-server minio-server opensearch
	go test -count=1 -tags e2e -timeout 1h -v ./internal/e2e/interop/flows -conda $(SERVERS) -doubts \
		-burst 1000 -outage 35s -seeds 5 -load 2 $(SINKS)

simulator: ## build bin/simulator, with a runtime that makes simulations repeatable
	tools/simulation/build.sh bin/simulator

# Each of these variables sets the flag of the simulator with its name. CONTRIBUTING.md has them.
SIMULATE_VARIABLES = TIME SEED PLAN GATE SITES CLIENTS LENGTH STOCK SHRINK HUNT ALL TWICE VERBOSE LOG
SIMULATE_DEFAULTS = $(if $(SEED)$(PLAN)$(GATE),,-simulate.time=5m) $(if $(PLAN)$(GATE),,-simulate.shrink=1m)
simulate: simulator ## run whole servers in virtual time with new seeds for TIME (5m); SEED=N or PLAN=FILE replays one
	bin/simulator -test.run='^TestSimulation$$' $(SIMULATE_DEFAULTS) $(strip $(foreach v,$(SIMULATE_VARIABLES),\
		$(if $(filter command line,$(origin $v)),-simulate.$(shell echo $v | tr A-Z a-z)='$($v)')))

SIMULATED = ./broker/...,./store/...,./internal/cluster/...,./internal/bridge/...,./internal/stream/...,./internal/flow/...
COVERAGE = $(CURDIR)/bin/simulation/coverage
simcover: ## play new seeds for TIME (15m), and list the functions that they never reach in bin/simulation/unreached.txt
	tools/simulation/build.sh bin/simulator-cover -coverpkg=$(SIMULATED)
	rm -rf $(COVERAGE) && mkdir -p $(COVERAGE)
	GOCOVERDIR=$(COVERAGE) bin/simulator-cover -test.run='^TestSimulation$$' -simulate.time=$(or $(TIME),15m) -simulate.all -simulate.shrink=1m
	go tool covdata percent -i=$(COVERAGE)
	go tool covdata func -i=$(COVERAGE) | awk '$$3 == "0.0%" { print $$1, $$2 }' > bin/simulation/unreached.txt

crash: build ## kill the broker ROUNDS (100) times, then cut its power, fill its disk and exhaust its descriptors: nothing acknowledged may be lost
	go run ./internal/e2e/crash -rounds $(ROUNDS)
	go run ./internal/e2e/crash -rounds $(ROUNDS) -jumps
	go run ./internal/e2e/crash -rounds $(ROUNDS) -sync never
	go run ./internal/e2e/crash -rounds $(ROUNDS) -bridge
	go run ./internal/e2e/crash -rounds $(ROUNDS) -power
	go run ./internal/e2e/crash -rounds $(ROUNDS) -power -relay
	go run ./internal/e2e/crash -rounds $(ROUNDS) -power -bridge
	go run ./internal/e2e/crash -rounds $(ROUNDS) -scarce
	go run ./internal/e2e/crash -rounds $$(( ($(ROUNDS) + 9) / 10 )) -scarce -cluster

chaos: ## make trouble for a cluster, for TIME (5m) with each of SEEDS (20) seeds, the first one is FROM (1): nothing acknowledged may be lost
	tools/clock.sh bin/unio-clock
	for seed in $$(seq $(or $(FROM),1) $$(( $(or $(FROM),1) + $(or $(SEEDS),20) - 1 ))); do \
		case $$(( seed % 8 )) in \
		1 | 5) with='-full -namespaces' ;; \
		2) with='-full -namespaces -nodes 5 -zones 3' ;; \
		6) with='-full -namespaces -nodes 6 -zones 3 -replicas 3' ;; \
		3) with='-full -nodes 4' ;; \
		7) with=-full ;; \
		0 | 4) with= ;; \
		esac; \
		echo "seed $$seed $$with"; \
		go run ./internal/e2e/crash -cluster -unio bin/unio-clock -clocks -operations -v \
			-rounds $(or $(LEAST),0) -time $(or $(TIME),5m) -seed $$seed $$with || exit; \
	done

release: export COMMIT_DATE = $(shell git log -1 --format=%cI)
release: export SOURCE_DATE_EPOCH = $(shell git log -1 --format=%ct)
release: ## build all files of a release into bin/release and bin/packages: that of the tag in git, or a trial with VERSION=X (Debian's nsis)
	@snapshot=--snapshot; \
	if [ -z "$$VERSION$$(git status --porcelain)" ] && git describe --tags --exact-match; then snapshot=; fi; \
	$(RELEASE_TOOL) goreleaser release --clean --skip=publish,announce --timeout 4h $$snapshot

vulncheck: ## look for known vulnerabilities in the code that the command can reach (needs the network)
	GOBIN=$(CURDIR)/bin go install golang.org/x/vuln/cmd/govulncheck@v1.11.0
	for system in linux windows darwin freebsd; do \
		CGO_ENABLED=0 GOOS=$$system bin/govulncheck ./cmd/unio || exit 1; done

installtest: ## check that releases are reproducible, and test the manifests, the deb and the image (the packages of .ci/long; root)
	go test -C deploy ./...
	packaging/release_test.sh

shipped: ## install and use each file of a release, under Wine, systemd and qemu (the packages of .ci/long; root)
	packaging/shipped/run.sh

kubernetes: ## install the chart and the manifest on a Kubernetes control plane, and run their pods (the programs of .ci/long; root)
	go test -C deploy -count=1 -tags e2e -timeout 25m ./...

web: ## build the web console, web/dist (Node.js and npm)
	cd web && npm ci --no-audit --no-fund && npm run build

webtest: build ## test the web console: its code, and bin/unio in a browser; WALKS names some walks (Node.js, npm and Chromium)
	cd web && npm run lint && npm test
	cd web && $(if $(WALKS),node --test --test-concurrency=1 $(WALKS:%=walks/%.test.mjs),npm run walk)

# A picture that no walk takes is an error, so that none becomes stale.
PICTURES ?= docs/images
pictures: export SHOTS = $(CURDIR)/bin/shots
pictures: ## run webtest, and replace the screenshots of the manual by those of the walks
	rm -rf $(SHOTS) && mkdir -p $(SHOTS)
	$(MAKE) --no-print-directory webtest
	cd web && node walks/pictures.mjs
	cp $(patsubst docs/images/%,$(SHOTS)/%,$(wildcard docs/images/*.png)) $(PICTURES)

check: test lint conformance ## run the checks of the gate that need only Go and git
