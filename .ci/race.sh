# shellcheck shell=bash
# The sections race and race-nodes of .ci/run.

# Packages for the race detector, which also covers the build with cgo. The tests of partition/leader run the code of
# partition, too, and those of cluster run raftlog. All have their small doses; "make hunt" has the full ones.
race_packages=(./engine/... ./internal/peer/... ./internal/executor/... ./internal/workerconn/... ./client/...
  ./raftlog/internal/... ./cluster/... ./internal/goworker/... ./internal/nodeproc ./partition/leader ./worker/...)
# The tests of this package that have the tag long would cost more than all others together, so they run nightly.
whole_nodes=./cluster/internal/nodetest
# These tests of partition/leader run on one goroutine, or step by step. Only "make hunt" looks for races in them.
race_skip='^Test(Exact.*|DealExactStates|Stories|CrashAtEveryEntry)$'

# with_race COMMAND TAGS ARGUMENT… runs a go command with the race detector. Our stores do not use zstd, so Pebble need
# not compile its C library. Only dependencies have unsafe pointers to check. By default, each program would
# sleep for a second at its end.
with_race() {
  CGO_ENABLED=1 GORACE="atexit_sleep_ms=0 ${GORACE:-}" \
    go "$1" -race -tags="pebblegozstd,$2" -gcflags='all=-dwarf=false -d=checkptr=0' "${@:3}"
}

# race_others prints race_packages without whole_nodes.
race_others() { go list -tags=long "${race_packages[@]}" | grep -vxF "$(go list $whole_nodes)"; }

# shellcheck disable=SC2086 # $packages has several words
race_build() {
  local packages
  packages=$(race_others) && with_race list long -export -test $packages >/dev/null &&
    with_race list '' -export -test $whole_nodes >/dev/null
}

# race_test TAGS ARGUMENT… runs tests with the race detector.
race_test() { with_race test "$1" -timeout 30m "${@:2}"; }

# shellcheck disable=SC2086
race() {
  local packages nodes status=0
  packages=$(race_others) || return 1
  race_test '' $whole_nodes &
  nodes=$!
  race_test long -skip "$race_skip" $packages || status=1
  wait $nodes && return $status
}

race_nodes() { race_test long -timeout 2h $whole_nodes; }
