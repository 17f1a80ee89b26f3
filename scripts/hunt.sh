#!/usr/bin/env bash
# Looks for bugs that the fixed seeds of CI miss. A part that fails leaves a directory in hunt-failures/, with the
# commit, the output with its seeds, and the data and logs of node processes.
#
#   scripts/hunt.sh               run all parts
#   scripts/hunt.sh exact race    run only these
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 2

# Each part gets the directory for what it keeps.
long() { REPRISE_TEST_LONG=hunt go test -tags=long -count=1 -timeout=4h -artifacts -outputdir="$1" ./...; }
exact() { go test -count=1 -timeout 60m -run TestExactRuns ./partition/leader -exact.seed=$((RANDOM << 15 | RANDOM)) -exact.runs=200; }
outcomes() { go test -count=1 -timeout 0 -run TestHunt -tags=long ./internal/testing/outcomes -outcomes.hunt="${TIME:-10m}" -outcomes.keep="$1"; }
race() { REPRISE_TEST_LONG=1 go test -race -tags=long -count=1 -timeout 4h ./partition/leader ./cluster/... ./raftlog/... ./worker ./reprisetest; }

[ $# -gt 0 ] || set -- long exact outcomes race
for part; do
  declare -F -- "$part" >/dev/null || { printf 'no part %q; want long, exact, outcomes or race\n' "$part" >&2; exit 2; }
done

kept=()
for part; do
  dir=$PWD/hunt-failures/$(date -u +%Y%m%d-%H%M%S)-$part-$$
  mkdir -p "$dir" || exit 2
  printf '=== %s, commit %s\n' "$part" "$(git describe --always --dirty)" | tee "$dir/log"
  if "$part" "$dir" 2>&1 | tee -a "$dir/log"; then rm -rf "$dir"; else kept+=("$dir"); fi
done
[ ${#kept[@]} -eq 0 ] || { printf 'FAILED: see %s\n' "${kept[@]}"; exit 1; }
