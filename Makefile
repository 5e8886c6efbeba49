# Everything here needs Go and make. AF_XDP also needs root, the model spin and a C compiler.

GO       ?= go
FUZZTIME ?= 20000x
MEASURED ?= out/measured
SEEDS    ?= 2000
FIRST    ?= 1
SOAK     ?= 10m
PREFIX   ?= /usr/local
IMAGE    ?= localhost/wirepaxos:devel

# The commit of the last release, whose documented API must keep working.
RELEASE = $(lastword $(shell grep -Eo '[0-9a-f]{40}' internal/releasetest/releasetest.go))

# With these settings a target reuses the packages that another has compiled.
SHARED = CGO_ENABLED=0 GOFLAGS="$$($(GO) env GOFLAGS) -trimpath"

BINARY := bin/wirepaxos
STORE  := bin/paxoskv
PEERS  := bin/wirepaxos-peers

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-13s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

.PHONY: demo
demo: $(BINARY) ## compare AF_XDP with the kernel's UDP on this machine, in half a minute
	@$(BINARY) bench demo

.PHONY: check
check: ## before a commit: lint, and quick tests of what changed (90 s)
	@$(SHARED) $(GO) run ./tools/testrun $@ $(TESTFLAGS)

.PHONY: test
test: ## the tests of `go test ./...`, with TESTFLAGS; needs only Go (2 to 5 minutes)
	@$(SHARED) $(GO) run ./tools/testrun $@ $(TESTFLAGS)

.PHONY: test-system
test-system: ## the tests that need processes, root or other programs (3 minutes)
	@$(SHARED) $(GO) run ./tools/testrun $@ $(TESTFLAGS)

.PHONY: test-long
test-long: ## races, power cuts, many seeds, a virtual machine (up to 40 minutes)
	@$(SHARED) $(GO) run ./tools/testrun $(or $(PART),$@) $(TESTFLAGS)

.PHONY: release-check
release-check: ## every check of a release, or those in STEPS, as root; it resumes (hours)
	@.ci/release $(STEPS)

.PHONY: soak
soak: ## run real clusters under faults for SOAK (10m); SEED repeats the faults of a run
	$(GO) test -trimpath -tags long ./cmd/paxoskv -v -failfast -timeout 0 -run 'TestLong(Soak|Histories|Disk)' \
		-soak=$(SOAK) -soak.disks -soak.seed=$(or $(SEED),0) $(SOAKFLAGS)

# A static binary also runs in a virtual machine's initramfs. Reports name its commit, unless git
# cannot read it. The variables let git read the checkout of another user, whose Makefile runs anyway.
VCS = $(if $(shell git -c safe.directory='*' rev-parse HEAD 2>/dev/null),auto,false)
$(BINARY) $(STORE): export GIT_CONFIG_COUNT := 1
$(BINARY) $(STORE): export GIT_CONFIG_KEY_0 := safe.directory
$(BINARY) $(STORE): export GIT_CONFIG_VALUE_0 := *
.PHONY: $(BINARY) $(STORE) # the go command knows whether they are up to date
$(BINARY) $(STORE):
	CGO_ENABLED=0 $(GO) build -trimpath -buildvcs=$(VCS) -o $@ ./cmd/$(notdir $@)

.PHONY: build
build: $(BINARY) $(STORE) ## build bin/wirepaxos and bin/paxoskv

# `sudo make install` often finds no go, and takes what `make build` has built.
SHARE = $(DESTDIR)$(PREFIX)/share
.PHONY: install
install: $(if $(shell command -v $(GO) 2>/dev/null),build) ## put programs, manual pages and completions below PREFIX
	install -d $(DESTDIR)$(PREFIX)/bin
	install $(BINARY) $(STORE) $(DESTDIR)$(PREFIX)/bin
	$(BINARY) share $(SHARE)
	$(STORE) share $(SHARE)

.PHONY: uninstall
uninstall: ## remove what `make install` has put below PREFIX
	for name in $(notdir $(BINARY) $(STORE)); do \
		rm -f $(DESTDIR)$(PREFIX)/bin/$$name $(SHARE)/man/man1/$$name.1 $(SHARE)/man/man1/$$name-*.1 \
			$(SHARE)/bash-completion/completions/$$name $(SHARE)/zsh/site-functions/_$$name \
			$(SHARE)/fish/vendor_completions.d/$$name.fish; \
	done

# The systems that wirepaxos is compared with are in a module of their own.
.PHONY: peers
peers: ## build bin/wirepaxos-peers, which `bin/wirepaxos bench peers` needs
	CGO_ENABLED=0 $(GO) -C bench/peers build -trimpath -o ../../$(PEERS) .

.PHONY: lazydisk
lazydisk: ## build bin/lazydisk, a directory that loses what was not synced
	CGO_ENABLED=0 $(GO) -C tools/lazydisk build -trimpath -o ../../bin/lazydisk .

.PHONY: package
package: build ## pack a .deb and an .rpm for GOARCH, with units for systemd, into out/package
	@GOARCH=$$($(GO) env GOHOSTARCH) $(GO) -C tools/package run .

.PHONY: image
image: ## write an OCI image named IMAGE, for amd64 and arm64, into out/image
	@$(GO) -C tools/package run . -image $(IMAGE) -out ../../out/image

.PHONY: kube
kube: ## test the Helm chart on a real Kubernetes, as root (keeps 1 GB of programs)
	@$(GO) -C tools/package run ./kube $(KUBEFLAGS)

.PHONY: lint
lint: ## run this project's own rules, go vet and staticcheck in all modules, and apidiff
	@$(SHARED) $(GO) run ./tools/testrun $@

.PHONY: api
api: ## check that the documented API of the last release still works
	$(SHARED) $(GO) -C tools/apidiff run . ../.. $(RELEASE)

.PHONY: newest-go
newest-go: ## check that the newest release of Go leaves pinned loops alone (fetches it)
	@version=$$($(GO) list -m -f 'go{{.Version}}' go@latest) && echo "the newest is $$version" && \
		$(SHARED) GOTOOLCHAIN=$$version $(GO) test -count=1 -tags system ./internal/timeslice

.PHONY: sim
sim: $(BINARY) ## simulate SEEDS (2000) clusters from seed FIRST (1) on, under every kind of fault
	$(BINARY) sim --profile chaos --seed $(FIRST) --seeds $(SEEDS) --keep-going
	$(BINARY) sim --profile ordinary --seed $(FIRST) --seeds $(SEEDS) --keep-going

# The go command fuzzes one target at a time. The default is a count, because Go 1.26 can report the
# end of a time as the failure "context deadline exceeded".
.PHONY: fuzz
fuzz: ## run each fuzz target for FUZZTIME: a count of inputs (20000x), or a time
	@grep -rEo --include='*_test.go' '^func Fuzz[A-Za-z0-9_]+' cmd dataplane internal paxos tools | sort | \
	while IFS=: read -r file target; do \
		target="$${target#func }"; folder="$$(dirname "$$file")"; \
		echo "== $$target in $$folder for $(FUZZTIME)"; \
		$(GO) test -tags system -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) "./$$folder" || exit 1; \
	done

.PHONY: model
model: ## check the protocol's model with spin, and that it notices each broken rule
	@$(GO) run ./tools/model $(MODELFLAGS)

.PHONY: kv-check
kv-check: ## compare paxoskv with redis-server: 100,000 random commands
	@$(GO) run ./cmd/paxoskv/internal/kvcheck $(KVFLAGS)

.PHONY: zerocopy
zerocopy: ## test zero-copy on virtio_net and igb in QEMU (fetches 240 MB of packages once)
	@$(GO) run ./tools/vmlab $(VMFLAGS)

.PHONY: instructions
instructions: ## compare instructions for a value on igb in QEMU with their record; UPDATE=1 rewrites it
	@$(GO) run ./tools/vmlab -count $(if $(filter 1,$(UPDATE)),-update) $(VMFLAGS)

.PHONY: kernels
kernels: ## test on Debian's kernels 5.10, 6.1 and 6.12 in QEMU, with 2 and with 8 cores
	@$(GO) run ./tools/vmlab -kernel all -shape small,server $(VMFLAGS)

.PHONY: mutants
mutants: ## break the protocol in each known way and check that the simulator or a named test notices
	$(SHARED) $(GO) run ./tools/mutants $(MUTANTFLAGS)

.PHONY: bench
bench: build ## run every benchmark briefly and draw the results in MEASURED (out/measured)
	$(BINARY) bench all --quick --out $(MEASURED)
	$(BINARY) bench report $(MEASURED)

.PHONY: bench-check
bench-check: ## compare counts with bench/counts.txt; UPDATE=1 rewrites it
	@$(SHARED) $(GO) run ./tools/counts $(if $(filter 1,$(UPDATE)),-update)

.PHONY: lab-up
lab-up: $(BINARY) ## build the lab: a namespace and a link for each node, and a switch
	$(BINARY) lab up

.PHONY: lab-down
lab-down: $(BINARY) ## tear the lab down
	$(BINARY) lab down
