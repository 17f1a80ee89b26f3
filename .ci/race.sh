# shellcheck shell=bash
# The sections race and race-nodes of .ci/run.

# Packages for the race detector, which also covers the build with cgo. The tests of partition/leader run the code of
# partition, too, and those of cluster run raftlog. All have their small doses; "make hunt" has the full ones.
race_packages=(./engine/... ./internal/peer/... ./internal/executor/... ./internal/tether/... ./client/...
  ./raftlog/internal/... ./cluster/... ./internal/goworker/... ./internal/nodeproc ./partition/leader ./worker/...)
# The tests of this package that have the tag long would cost more than all others together, so they run nightly.
whole_nodes=./cluster/internal/nodetest
# These tests of partition/leader run on one goroutine, or step by step. Only "make hunt" looks for races in them.
race_skip='^Test(Exact.*|DealExactStates|Stories|CrashAtEveryEntry)$'

# with_race COMMAND TAGS ARGUMENT… runs a go command with the race detector. Our stores do not use zstd, so Pebble need
# not compile its C library. Only dependencies have unsafe pointers to check. By default, each program would
# sleep for a second at its end.
with_race() {
  local packages nodes status=0
  packages=$(race_others) || return 1
  race_test '' $whole_nodes &
  nodes=$!
  race_test long -skip "$race_skip" $packages || status=1
  wait $nodes && return $status
}

race_nodes() { race_test long -timeout 2h $whole_nodes; }
