# `make check` runs what CI runs. `make help` lists the other targets.

GO ?= go
# DIR is the directory for the data of benchmarks; the default is the temporary directory.
DIR ?=
BENCH = $(GO) test -run '^$$' -timeout 60m
ON = ./bench $(if $(DIR),-dir=$(DIR))

.PHONY: help check fmt test test-long test-all nightly hunt proofs deployment race exact sim flips quiet planted outcomes outcomes-planted outcomes-languages fuzz e2e e2e-long life javascript languages bench bench-short failover long-history eternal big-batch armed waiting lists purge retention aged schedules preflight workers console journeys backup demo arm64 dist vuln proto compare

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## /{printf "%-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

check: ## run the checks of CI for each change
	bash .ci/run

fmt: ## format the Go files
	gofmt -l -w $$(git ls-files '*.go' | grep -v '\.pb\.go$$')

test: ## run the quick tests: unit tests, and a few of whole clusters
	$(GO) test ./...

# The other packages do the same as in `make test`.
LONG_PACKAGES = $(sort $(dir $(shell grep -rlE --include='*_test.go' --exclude-dir=node_modules --exclude-dir=testdata '^//go:build .*long|/testing/dose"' .)))

test-long: ## run what `make test` reduces or skips, with few real processes, as CI does; ARGS go to go test
	REPRISE_TEST_LONG=ci $(GO) test -tags=long -count=1 -timeout 30m $(value ARGS) $(LONG_PACKAGES)

test-all: ## run the full dose of every test, also of all with real processes; ARGS go to go test
	REPRISE_TEST_LONG=1 $(GO) test -tags=long -count=1 -timeout 3h $(value ARGS) ./...

nightly: ## run the nightly checks: all tests, more of the race detector, and the static checks of tools/
	bash .ci/run nightly

hunt: ## look for bugs with new seeds, large doses and the race detector; failures go to hunt-failures/
	scripts/hunt.sh $(value ARGS)

proofs: TIME = 2h
proofs: nightly outcomes planted exact sim flips e2e-long aged ## run the long proofs of a release; it takes hours, so add -k

deployment: ## test only the packages, the Helm chart and the proxies
	REPRISE_TEST_LONG=1 $(GO) test -count=1 -v -timeout 60m -tags=long ./e2e/install
	REPRISE_TEST_LONG=1 $(GO) test -count=1 -v -timeout 30m -tags=long -run Proxies ./cmd/reprise

race: ## test concurrent packages with the race detector
	bash .ci/run race

exact: ## simulate leaders with 20,000 seeds; each run repeats exactly
	$(GO) test -count=1 -timeout 120m -run TestExact -v ./partition/leader -exact.runs=20000

# Many short lives are better than a long one. Ended instances are never purged, so a long
# life would mostly copy and compact their state.
sim: ## simulate faults: 60 clusters of five nodes for ten minutes each
	$(GO) test -count=1 -timeout 4h -run TestSimulation -v -tags=long ./internal/testing/sim -sim.life=10m -sim.lives=60 -sim.nodes=5

flips: ## flip a bit in the replicated data of one node, in each of 300 simulated clusters
	$(GO) test -count=1 -timeout 60m -run TestBitFlips -v -tags=long ./internal/testing/sim -sim.seed=1 -sim.flips=300

quiet: ## check that all work ends in 1,000 quiet clusters with little room
	$(GO) test -count=1 -timeout 60m -tags=long -run TestQuietCluster ./cluster/internal/nodetest -quiet.seeds=1000

planted: ## plant known bugs, and check that the simulation finds each
	$(GO) test -count=1 -timeout 60m -run TestPlantedBugs -v -tags=long ./internal/testing/sim -sim.planted

TIME ?= 10m
outcomes: outcomes-planted ## run generated programs with new seeds for TIME; failures go to outcomes-failures/
	$(GO) test -count=1 -timeout 0 -run TestHunt -v -tags=long ./internal/testing/outcomes -outcomes.hunt=$(TIME) -outcomes.keep='$(CURDIR)/outcomes-failures' $(value ARGS)

outcomes-planted: ## plant bugs that give wrong effects, and check that generated programs find each
	$(GO) test -count=1 -timeout 60m -run TestPlantedBugs -v -tags=long ./internal/testing/outcomes -outcomes.planted

outcomes-languages: ## run generated programs in TypeScript and Python with new seeds for TIME, with kills (after make languages)
	$(GO) test -count=1 -timeout 0 -run TestGeneratedPrograms -v -tags=long ./e2e/languages -generated.hunt=$(TIME) $(value ARGS)

fuzz: ## run each fuzz test for two minutes; ARGS are another time and a pattern for the names
	scripts/fuzz.sh $(value ARGS)

e2e: ## test real processes, with half a minute of kill -9
	REPRISE_TEST_LONG=1 $(GO) test -count=1 -v -timeout 30m -tags=long ./e2e

e2e-long: ## the same for 20 minutes and 300 kills
	$(GO) test -count=1 -v -timeout 60m -tags=long ./e2e -storm=20m -kills=300

life: ## take one cluster through an upgrade, growth, faults and more partitions, under load
	REPRISE_TEST_LONG=1 $(GO) test -count=1 -v -timeout 20m -run '^TestLife$$' -tags=long ./e2e

javascript: ## test with the JavaScript SDK, and kill its workers and nodes for ten minutes (needs npm)
	scripts/javascript.sh
	$(GO) test -count=1 -v -timeout 60m -tags=long ./e2e/javascript -slow -storm=10m

languages: ## check and test the packages for TypeScript and Python (needs npm, and Python with pytest, Pydantic, mypy and ruff)
	scripts/javascript.sh
	bash .ci/run typescript python-lint
	REPRISE_TEST_LONG=1 $(GO) test -count=1 -timeout 30m -tags=long $(value ARGS) ./e2e/languages

bench: ## measure all workloads on three node processes; about 5 minutes
	$(BENCH) -bench . $(ON)

bench-short: ## the same in about a minute, to find large regressions
	$(BENCH) -bench . -short $(ON)

compare: ## compare the working tree with OLD=<commit>; ARGS has more flags
	$(GO) run ./bench/compare -old=$(OLD) $(value ARGS)

failover: ## kill leaders 100 times, and measure how long their partitions are down
	$(BENCH) -bench Failover $(ON) -takeovers=100

long-history: ## check that steps stay fast in a history of a million events
	$(BENCH) -bench LongHistory $(ON) -w0=false -long=333000

eternal: ## check that memory and disk stay small after 100,000 continue-as-new
	$(BENCH) -bench Eternal $(ON) -w0=false -continues=100000

big-batch: ## run a batch of a million items on nodes of 512 MiB, through kills, and repair fifty
	$(BENCH) -bench BigBatch $(ON) -w0=false -bigbatch=1000000

armed: ## measure memory and idle processor time of a million timers
	$(BENCH) -bench Armed $(ON) -w0=false -armed=1000000

waiting: ## measure memory and failover with 100,000 waiting orchestrations
	$(BENCH) -bench Waiting $(ON) -w0=false -waiting=100000

lists: ## measure pages of lists with 1,000,000 orchestrations
	$(BENCH) -bench List $(ON) -w0=false -listed=1000000

purge: ## measure W1 while 100,000 ended orchestrations are purged
	$(BENCH) -bench Purge $(ON) -w0=false -purged=100000

schedules: ## measure 10,000 schedules that fire every minute
	$(BENCH) -bench Schedules $(ON) -w0=false -schedules=10000

preflight: ## measure the replay of 10,000 open orchestrations
	$(BENCH) -bench Preflight $(ON) -w0=false -open=10000

workers: ## compare workers of the Durable Task protocol with embedded Go
	$(BENCH) -bench Workers $(ON) -w0=false -workers

console: ## measure what ten open pages of the console cost
	$(BENCH) -bench Console $(ON) -w0=false -console=3

journeys: ## use the console in a browser, with 1,000,000 instances
	$(GO) test -count=1 -v -timeout 60m -tags=long ./e2e/journeys -instances=1000000

retention: ## check that memory and disk stay small in an hour of W3 with retention
	$(GO) test -run '^$$' -timeout 90m -bench Retention -v $(ON) -w0=false -retained=1h

aged: ## fill three nodes with 5 GB of orders; then back up, replace a node, purge and restore; needs 20 GB of disk
	$(GO) test -run '^$$' -timeout 120m -bench Aged -v $(ON) -w0=false -aged=5000

backup: ## back up 1,000,000 orchestrations under load, and restore them
	$(BENCH) -bench Backup $(ON) -w0=false -backedup=1000000

arm64: ## run the demo and the core tests for linux/arm64 in an emulator (needs qemu-user); ARGS are other packages
	scripts/arm64.sh $(value ARGS)

demo: ## run the demo
	$(GO) run ./cmd/reprise demo

dist: ## build archives, packages (also for npm and pip), images and bills of materials in dist/; TARGETS=linux/amd64 builds only that
	scripts/dist.sh

# It is not in tools/go.mod, where it would choose the version of x/tools for staticcheck.
vuln: ## look for known vulnerabilities (needs the internet); ARGS go to govulncheck
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.11.0 $(value ARGS) ./...

proto: ## generate the Go code in api/ (needs protoc; see scripts/generate.sh)
	scripts/generate.sh
