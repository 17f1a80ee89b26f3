#!/usr/bin/env bash
# Runs the fuzz tests, one after the other, because go test takes only one at a time.
#
#   scripts/fuzz.sh [TIME [PATTERN]]
#
# TIME is the time for each test (2m). PATTERN selects among lines like "internal/parse FuzzSize".
# Go writes an input that fails to testdata/fuzz in the package, where it becomes a test.
set -euo pipefail
cd "$(dirname "$0")/.."

tests=$(git grep -oE '^func Fuzz[A-Za-z0-9_]+' -- '*_test.go' | sed -E 's|[^/]*:func | |; s|/ | |; s|^ |. |')
tests=$(grep -E -- "${2:-.}" <<<"$tests") || { echo "no fuzz test fits ${2:-}" >&2; exit 2; }

failed=0
while read -r package name; do
  # By default, Go spends up to a minute on making each new input smaller.
  if output=$(go test -tags=long -run '^$' -fuzz "^$name\$" -fuzztime "${1:-2m}" -fuzzminimizetime 100x "./$package" 2>&1 </dev/null); then
    echo "ok   $package $name: $(grep -o 'execs: [0-9]*' <<<"$output" | tail -1)"
  else
    printf 'FAIL %s %s\n%s\n' "$package" "$name" "$output"
    failed=1
  fi
done <<<"$tests"
exit $failed
