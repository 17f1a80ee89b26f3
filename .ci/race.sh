# shellcheck shell=bash
# The section race of .ci/run.

# Packages for the race detector, which also covers the build with cgo. The tests of partition/leader run the code of
# partition, too, and those of cluster run raftlog. Those of race_long get the tag long. "make hunt" adds the other tests
# with that tag, and those of raftlog.
race_packages=(./engine/... ./internal/peer/... ./internal/executor/... ./internal/tether/... ./client/...
  ./raftlog/internal/... ./cluster/... ./internal/goworker/... ./internal/nodeproc)
race_long=(./partition/leader ./cluster/server ./cluster/httpapi ./worker/...)
# These tests of partition/leader run on one goroutine, or step by step. Only "make hunt" looks for races in them.
race_skip='^Test(Exact.*|DealExactStates|Stories|CrashAtEveryEntry)$'

# with_race COMMAND TAGS ARGUMENT… runs a go command with the race detector. Our stores do not use zstd, so Pebble need
# not compile its C library. Only dependencies have unsafe pointers to check. By default, each program would
# sleep for a second at its end.
with_race() {
  CGO_ENABLED=1 GORACE="atexit_sleep_ms=0 ${GORACE:-}" \
    go "$1" -race -tags="pebblegozstd,$2" -gcflags='all=-dwarf=false -d=checkptr=0' "${@:3}"
}

race_tests() {
  with_race test '' -vet=off -timeout 30m "${race_packages[@]}"
  local status=$?
  with_race test long -vet=off -timeout 30m -skip "$race_skip" "${race_long[@]}" && return $status
}

race() { race_tests 2>&1 | tee -a "$test_log"; }
