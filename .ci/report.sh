# shellcheck shell=bash
# How .ci/run runs a section, and what it reports.

# section NAME COMMAND… runs a section and records its outcome and time.
section() {
  local name=$1 began=$SECONDS outcome=ok
  shift
  printf '\n=== %s\n' "$name"
  if ! "$@"; then
    outcome=FAILED
    failed+=("$name")
  fi
  local line
  line=$(printf '%-12s %-6s %4d s' "$name" "$outcome" $((SECONDS - began)))
  summary+=("$line")
  printf -- '--- %s\n' "$line"
}

# A viewer may keep only the end of the output. So the failures are repeated there, in at most 150 lines: each failed
# test with its last messages, and the names that a panic or a timeout prints before thousands of goroutines.
failed_tests() {
  awk -v keep=6 -v most=150 '
    function add(line, name) { lines[++n] = substr(line, 1, 400); isName[n] = name; names += name }
    function flush(  i) {
      for (i = count > keep ? count - keep : 0; i < count; i++) add(last[i % keep], 0)
      count = 0
    }
    /^ *--- FAIL|^FAIL\t|^panic: |^fatal error: |^WARNING: DATA RACE|^\t\t(Test|Fuzz|Example).* \(.*s\)$/ {
      flush(); add($0, 1); inTest = /--- FAIL/; next
    }
    !/^    / { inTest = 0 }
    inTest && NF { last[count++ % keep] = $0 }
    END {
      flush()
      for (i = 1; i <= n && shown < most; i++) # messages get the room that the names leave
        if (isName[i] || messages++ < most - names) { print lines[i]; shown++ }
    }' "$test_log"
}
