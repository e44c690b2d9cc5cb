# Meridian. On a machine with Go, Node.js and make, `make run` and `make test` install everything else.
GO        ?= go
VERSION   ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
TOOLS     := $(CURDIR)/.tools
LDFLAGS   := -s -w -X main.version=$(VERSION)
FUZZTIME  ?= 30s
export PATH := $(TOOLS):$(PATH)

# Programs, linters and tests use the same flags, so they share the build cache. None of them keeps debug information, so none is generated.
SHARED    := -trimpath -gcflags=all=-dwarf=false
export CGO_ENABLED := 0
export GOFLAGS := $(strip $(filter-out $(SHARED),$(GOFLAGS)) $(SHARED))

# golangci-lint caches absolute paths, so each checkout has its own cache.
export GOLANGCI_LINT_CACHE := $(TOOLS)/lint-cache$(subst /,-,$(CURDIR))
export BUF_CACHE_DIR := $(TOOLS)/buf-cache

# Each tool is pinned by a tool directive in scripts/tools/NAME/go.mod. Its file has the version in its name, so that
# make installs a new one.
pinned     = $(1)-$(shell scripts/tool-version $(1))
GOLANGCI  := $(call pinned,golangci-lint)
GOFUMPT   := $(call pinned,gofumpt)
BUF       := $(call pinned,buf)
PROTOCGO  := $(call pinned,protoc-gen-go)
GOTESTSUM := $(call pinned,gotestsum)
NFPM      := $(call pinned,nfpm)
TFDOCS    := $(call pinned,terraform-docs)
PEER      := $(call pinned,livekit-server)

.PHONY: help check build run web page-check platforms test test-all test-scenes test-tutorial test-long test-skew reference test-go test-race test-race-slow test-sims test-allocs chaos simulate verdicts test-web test-browser test-clients test-model test-sdks conformance lint fmt proto geodb clips terraform whole-way terraform-docs bench-peers bench-audience bench-bill bench-ingress bench-scenes bench-call bench-mobile bench-join bench-edges fuzz soak tools clean check-env deploy-check dashboards release chart-check

help: ## list the targets
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed 's/:.*## /\t/' | expand -t 16

check-env:
	@scripts/check-env go

build: check-env web ## bin/meridian with the page inside
	@[ -e bin/meridian ] || echo "meridian: downloading modules and compiling. A first build takes about 4 minutes on two cores."
	$(GO) build -ldflags '$(LDFLAGS)' -o bin/meridian ./cmd/meridian

run: build ## run a mesh of three regions on this machine, with a web page for calls
	bin/meridian dev --delay us-east:eu-west=40ms,eu-west:ap-south=65ms,us-east:ap-south=100ms

web: ## build the web page in web/dist, which is committed, if its sources have changed
	@scripts/page

page-check: ## check that the committed web/dist matches its sources
	@scripts/page --check

platforms: check-env ## check the program for every platform, and test its system calls on ARM
	@scripts/platforms

web/node_modules/.package-lock.json: web/package.json web/package-lock.json
	@scripts/check-env node
	cd web && npm ci --no-audit --no-fund
	@touch $@

clients/typescript/node_modules/.package-lock.json: clients/typescript/package.json clients/typescript/package-lock.json
	@scripts/check-env node
	cd clients/typescript && npm ci --no-audit --no-fund
	@touch $@

test/sdk/node_modules/.package-lock.json: test/sdk/package.json test/sdk/package-lock.json
	@scripts/check-env node
	cd test/sdk && npm ci --no-audit --no-fund
	@touch $@

check: check-env ## lint and test what has changed since the last commit, or since BASE=COMMIT
	@scripts/check $(BASE)

test: ## run the linters, the Go tests, the page's unit tests and three scenes in a browser; any machine will do, however busy
	@scripts/test

test-all: ## run 'make test', then what is long, large or needs a quiet machine
	@scripts/test --all

deploy-check: check-env ## test the systemd unit, the proxies, rules and dashboards of deploy/ with a running mesh; part of 'make test'
	@scripts/need deploy netns
	$(GO) test ./deploy/...

chart-check: build ## test the image and the compose file, and the chart with helm and the programs of Kubernetes
	cd deploy/check && MERIDIAN_DEPLOY_CHECK=$(CURDIR)/bin/meridian $(GO) test -count=1 ./...
	GO=$(GO) scripts/check-chart

release: check-env web $(TOOLS)/$(NFPM) ## build archives for Linux and macOS, .deb and .rpm packages, checksums and bills of materials in dist/
	scripts/release $(VERSION) dist $(TOOLS)/$(NFPM)

dashboards: ## generate the dashboards of deploy/grafana
	$(GO) run ./deploy/grafana deploy/grafana

reference: check-env ## generate the tables of docs/reference and bench/COMMANDS.md
	MERIDIAN_WRITE_DOCS=1 $(GO) test -count=1 ./cmd/meridian -run TestReference

# Browser tests with network namespaces need root; other users skip them.
NO_NETNS := $(shell [ "$$(id -u)" = 0 ] || echo MERIDIAN_NO_NETNS=1)

test-go: test-race test-sims ## run the Go tests of 'make test'

test-race: check-env $(TOOLS)/$(GOTESTSUM) ## run Go tests with the race detector
	@scripts/go-test $(TOOLS)/$(GOTESTSUM) race $(PACKAGES)

test-race-slow: check-env $(TOOLS)/$(GOTESTSUM) ## run the long scenarios of 'make test-sims' with the race detector too
	@scripts/go-test $(TOOLS)/$(GOTESTSUM) slow $(PACKAGES)

test-sims: check-env $(TOOLS)/$(GOTESTSUM) ## run the Go tests that the race detector would slow down or falsify: simulations, and counts of allocations
	@scripts/go-test $(TOOLS)/$(GOTESTSUM) plain $(PACKAGES)

test-allocs: test-sims

test-scenes: build web/node_modules/.package-lock.json ## test a call over three regions, a ring and a recording in a real browser
	@scripts/need chromium ffmpeg
	cd web && npm run --silent scenes

test-tutorial: check-env web/node_modules/.package-lock.json ## follow the tutorial that needs npm and a browser
	@scripts/need chromium
	$(GO) test -count=1 -timeout 30m -tags long -run WebApp ./test/tutorial

LONG_TESTS = $(filter-out ./deploy/helm/%,$(wildcard ./*/long_*test.go ./*/*/long_*test.go ./*/*/*/long_*test.go ./*/*/*/*/long_*test.go))

test-long: check-env ## run the Go tests that are long or need a quiet machine
	$(GO) test -count=1 -p 1 -timeout 60m -vet=off -ldflags=-w -tags long -run "^($$(grep -ho '^func Test[[:alnum:]]*' $(LONG_TESTS) | cut -c6- | paste -sd'|' -))$$" $(sort $(dir $(LONG_TESTS)))

test-skew: check-env ## test the last release and this source in one mesh
	scripts/skew

terraform: check-env ## validate, test, plan and apply terraform/ without a cloud; installs Terraform, OpenTofu, providers and moto
	@scripts/check-terraform

whole-way: build web/node_modules/.package-lock.json $(TOOLS)/$(NFPM) ## go from a scenario to calls between booted nodes, in an emulated AWS; needs root
	@scripts/whole-way bin/meridian $(TOOLS)/$(NFPM)

terraform-docs: $(TOOLS)/$(TFDOCS) ## write the tables of inputs and outputs into terraform's READMEs
	scripts/terraform-docs $<

test-web: web/node_modules/.package-lock.json clients/typescript/node_modules/.package-lock.json ## run type check, linter and unit tests of the web page and of the TypeScript library
	@scripts/test-web

test-browser: build web/node_modules/.package-lock.json ## run the rest of the browser suite, with a short chaos run; needs a quiet machine
	@scripts/need chromium ffmpeg netns
	terraform=$$(scripts/need-terraform) && cd web && TERRAFORM=$$terraform $(NO_NETNS) npm run --silent e2e

test-clients: build web/node_modules/.package-lock.json ## pack and install the client libraries, and test them with one set of scenarios; needs micromamba
	@scripts/need chromium faketime
	scripts/test-clients
	clients/react-native/check

test-model: build ## let users with several devices act at random through the TypeScript library; SEEDS=500 for more than 12 sequences
	MERIDIAN_SEEDS=$(or $(SEEDS),12) scripts/test-clients --only '^model' typescript

test-sdks: build web/node_modules/.package-lock.json test/sdk/node_modules/.package-lock.json ## test LiveKit's SDKs on one node and on three, with a short chaos run of the native one
	@scripts/need chromium ffmpeg netns
	scripts/need-firefox >/dev/null
	rm -f web/test-results/sdks.jsonl
	cd test/sdk && npm run --silent test && $(NO_NETNS) npm run --silent chaos

conformance: test-sdks ## test LiveKit's SDKs, and write the results into docs/apps/compatibility.md
	node test/sdk/table.mjs >web/test-results/sdks.md
	scripts/put-table sdks web/test-results/sdks.md docs/apps/compatibility.md

lint: check-env $(TOOLS)/$(GOLANGCI) $(TOOLS)/$(BUF) ## run golangci-lint (with gofumpt and the analyzers of go vet) and buf lint
	@scripts/lint $(TOOLS)/$(GOLANGCI) $(or $(PACKAGES),./...)
	$(TOOLS)/$(BUF) lint

fmt: $(TOOLS)/$(GOFUMPT) ## format the Go code
	$(TOOLS)/$(GOFUMPT) -l -w $$(git ls-files '*.go' | grep -v '\.pb\.go$$')

proto: $(TOOLS)/$(BUF) $(TOOLS)/$(PROTOCGO) ## generate internal/meshpb
	ln -sf $(PROTOCGO) $(TOOLS)/protoc-gen-go
	$(TOOLS)/$(BUF) generate

geodb: ## generate the embedded geolocation database
	$(GO) run ./geo/mkdb

clips: ## generate the video and audio of bench/load (needs libvpx-dev and libopus-dev)
	@mkdir -p $(TOOLS)
	$(CC) -O2 -Wall -Wextra -o $(TOOLS)/encode-clips bench/load/clips/encode.c -lvpx -lopus -lm
	$(TOOLS)/encode-clips bench/load/clips

bench-peers: build $(TOOLS)/$(PEER) ## compare Meridian and another server under the same load; about 9 minutes on an idle machine
	scripts/bench-peers $(TOOLS)/$(PEER) bench/results
	scripts/put-table bench-peers bench/results/table.md docs/planning/performance.md

bench-audience: build $(TOOLS)/$(PEER) ## compare the largest audience of one room in Meridian and another server; about 10 minutes
	bin/meridian bench audience --peer $(TOOLS)/$(PEER)
	bin/meridian bench audience --peer $(TOOLS)/$(PEER) --media --hidden

bench-edges: build ## replay the choice of edges, and replace its tables and picture in docs/operations/edges.md; some seconds
	mkdir -p bench/results
	bin/meridian bench edges --figure docs/images/edges.svg >bench/results/edges.md
	scripts/put-table bench-edges bench/results/edges.md docs/operations/edges.md

bench-bill: build web/node_modules/.package-lock.json $(TOOLS)/$(PEER) ## compare the bytes of calls with another server's; under 15 minutes
	@scripts/need chromium ffmpeg footage netns
	mkdir -p bench/results
	bin/meridian bench bill --peer $(TOOLS)/$(PEER) --out bench/results/bill.json >bench/results/bill.md
	scripts/put-table bench-bill bench/results/bill.md docs/planning/performance.md

bench-ingress: build web/node_modules/.package-lock.json ## compare an encoder's delay and CPU with those of MediaMTX; about 13 minutes, needs micromamba
	@scripts/need chromium ffmpeg footage netns
	mkdir -p bench/results
	env=$$(scripts/need-conda mediamtx mediamtx=1.17.1) && bin/meridian bench ingress --peer $$env/bin/mediamtx --out bench/results/ingress.json >bench/results/ingress.md
	scripts/put-table bench-ingress bench/results/ingress.md docs/planning/performance.md

bench-scenes: build $(TOOLS)/$(PEER) ## compare Meridian and another server for browsers with little bandwidth; about 6 minutes
	@scripts/need chromium netns
	mkdir -p bench/results
	bin/meridian bench scenes --peer $(TOOLS)/$(PEER) --out bench/results/scenes.json >bench/results/scenes.md
	scripts/put-table bench-scenes bench/results/scenes.md bench/RESULTS.md
	@cat bench/results/scenes.md

bench-call: build $(TOOLS)/$(PEER) ## compare calls over bad paths through Meridian and another server; about an hour
	@scripts/need chromium netns
	scripts/bench-call $(TOOLS)/$(PEER) bench/results
	scripts/put-table bench-call bench/results/call.md bench/RESULTS.md

bench-mobile: build $(TOOLS)/$(PEER) ## compare calls on mobile networks, generated or those in TRACES=FOLDER; about an hour
	@scripts/need chromium ffmpeg netns
	scripts/bench-mobile $(TOOLS)/$(PEER) bench/results

bench-join: build $(TOOLS)/$(PEER) ## compare how soon people see each other through Meridian and another server; about 8 minutes
	@scripts/need chromium netns
	mkdir -p bench/results
	bin/meridian bench join --peer $(TOOLS)/$(PEER) --out bench/results/join.json >/dev/null
	bin/meridian bench join --peer $(TOOLS)/$(PEER) --rtt 100ms --rounds 1 --out bench/results/join-regions.json >/dev/null
	bin/meridian bench join --peer $(TOOLS)/$(PEER) --rounds 1 --meetings 5 --people 3 --lines 720 --screen 1080 --stay 6s --out bench/results/join-weak.json >/dev/null
	bin/meridian bench join --show bench/results/join.json bench/results/join-regions.json bench/results/join-weak.json >bench/results/join.md
	scripts/put-table bench-join bench/results/join.md bench/RESULTS.md

chaos: build web/node_modules/.package-lock.json test/sdk/node_modules/.package-lock.json ## cause every fault 30 times under a running call, in browsers and in a native SDK; about four hours
	@scripts/need chromium ffmpeg netns
	bin/meridian chaos --out bench/results/chaos.json --figure bench/results/chaos.svg
	bin/meridian chaos --native --out bench/results/chaos-native.json

simulate: check-env ## check the guarantees under overlapping faults in virtual time: SEEDS seeds from SEED on, or one SCHEDULE
	@scripts/simulate

verdicts: build web/node_modules/.package-lock.json ## check the verdicts on ten clean minutes and six faults of a call in browsers, and on the faults of 'make chaos'; about 30 minutes
	@scripts/need chromium ffmpeg netns
	bin/meridian bench verdicts --out bench/results/verdicts.json
	bin/meridian chaos --diagnose --trials 2 --out bench/results/diagnosis.json \
		storm address pause kill vanish halves isolate one-way loss quorum full-disk slow-disk clock drain upgrade none

fuzz: ## run every fuzz target for FUZZTIME, or those of the folders in FUZZ
	scripts/fuzz $(FUZZTIME) $(FUZZ)

soak: ## simulate eight hours of churn between nodes (about five minutes)
	MERIDIAN_SOAK_HOURS=8 $(GO) test -count=1 -timeout 2h -v -run 'TestSoak$$' ./cascade/test

tools: $(TOOLS)/$(GOLANGCI) $(TOOLS)/$(GOFUMPT) $(TOOLS)/$(BUF) $(TOOLS)/$(PROTOCGO) $(TOOLS)/$(GOTESTSUM) ## install the linters and generators that this repository uses

$(addprefix $(TOOLS)/,$(GOLANGCI) $(GOFUMPT) $(PROTOCGO) $(GOTESTSUM) $(NFPM) $(TFDOCS) $(PEER)):
	scripts/install-tool $@ $(firstword $(subst -v, ,$(@F)))

$(TOOLS)/$(BUF):
	scripts/install-buf $@ $(BUF:buf-v%=%)

clean: ## remove build results and tools
	rm -rf bin dist web/node_modules $(TOOLS)
