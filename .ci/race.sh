# shellcheck shell=bash
# The section race of .ci/run.

# Packages for the race detector, which also covers the build with cgo. The tests of partition/leader run the code of
# partition, too, and those of cluster run raftlog. Those of race_long get the tag long. "make hunt" adds the other tests
# with that tag, and those of raftlog.
race_packages=(./engine/... ./internal/peer/... ./internal/executor/... ./internal/tether/... ./client/...
  ./raftlog/internal/... ./cluster/... ./internal/goworker/... ./internal/nodeproc)
race_long=(./partition/leader ./cluster/server ./cluster/httpapi ./worker/...)
race_nodes=./cluster/internal/nodetest
# These files of race_nodes compute too much for the detector.
race_costly=(canary_test.go culprits_test.go fullworker_test.go)
# These tests of partition/leader run on one goroutine, or step by step. Only "make hunt" looks for races in them.
race_skip='^Test(Exact.*|DealExactStates|Stories|CrashAtEveryEntry)$'

# with_race COMMAND TAGS ARGUMENT… runs a go command with the race detector. Our stores do not use zstd, so Pebble need
# not compile its C library. Only dependencies have unsafe pointers to check. By default, each program would
# sleep for a second at its end.
with_race() {
  CGO_ENABLED=1 GORACE="atexit_sleep_ms=0 ${GORACE:-}" \
    go "$1" -race -tags="pebblegozstd,$2" -gcflags='all=-dwarf=false -d=checkptr=0' "${@:3}"
}

# concurrent_node_tests prints a pattern for the tests of whole nodes that the detector gets: the quick ones, and those of
# each file that starts goroutines of its own. All of them would take too long.
concurrent_node_tests() (
  cd $race_nodes && ls "${race_costly[@]}" >/dev/null || exit 1
  tests=$({ grep -L '^//go:build .*long' -- *_test.go; grep -lE '^[[:space:]]+go |\.Go\(func\(\)' -- *_test.go; } | sort -u |
    grep -vxF "$(printf '%s\n' "${race_costly[@]}")" | xargs sed -n 's/^func \(Test[^(]*\)(.*testing\.T).*/\1/p') || exit 1
  count=$(wc -l <<<"$tests")
  echo "$race_nodes: $count tests; fewer than 150 mean that the rule in .ci/race.sh is outdated" >&2
  [ "$count" -ge 150 ] && echo "^($(paste -sd '|' - <<<"$tests"))\$"
)

# race_quick prints those of race_packages that do not run with the tag long.
race_quick() { go list "${race_packages[@]}" | grep -vxF "$(go list "${race_long[@]}" $race_nodes)"; }

# shellcheck disable=SC2086 # $packages has several words
race_build() {
  local packages
  packages=$(race_quick) && with_race list '' -export -test $packages >/dev/null &&
    with_race list long -export -test "${race_long[@]}" $race_nodes >/dev/null
}

# race_test TAGS ARGUMENT… runs tests on one thread. In Go 1.26, all timers of a synctest bubble share one state of the
# detector, which crashes if two threads use it at once. It still finds races, because it compares the order of accesses.
race_test() { with_race test "$1" -cpu=1 -timeout 30m "${@:2}"; }

# shellcheck disable=SC2086
race() {
  local packages tests nodes status=0
  packages=$(race_quick) && tests=$(concurrent_node_tests) || return 1
  race_test long -run "$tests" $race_nodes &
  nodes=$!
  race_test '' $packages || status=1
  race_test long -skip "$race_skip" "${race_long[@]}" || status=1
  wait $nodes && return $status
}
