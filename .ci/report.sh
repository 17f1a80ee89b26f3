# shellcheck shell=bash
# How .ci/run runs a section, and what it reports.

touch "$work"/{environment,summary,notes}

# section NAME runs a section in a process of its own, and records its output, its outcome and its times.
section() {
  local section=$1 began=$SECONDS idle outcome=ok
  idle=$(idle_seconds)
  printf '\n=== %s\n' "$section"
  (
    # shellcheck source=/dev/null
    . "$work/environment"
    case $section in
      test) quick_tests ;;
      *) "${section//-/_}" ;;
    esac
    status=$?
    times >"$work/$section.times"
    exit $status
  ) 2>&1 | tee "$work/$section.log" || outcome=FAILED
  [ $outcome = ok ] && [ -e "$work/$section.not-run" ] && outcome='NOT RUN'
  printf -- '--- %-12s %-7s %5d s wall %5d s CPU %5d s idle%s\n' "$section" "$outcome" $((SECONDS - began)) \
    "$(cpu_seconds "$work/$section.times")" $(($(idle_seconds) - idle)) "${beside:+ (beside other sections)}" | tee -a "$work/summary"
}

# cpu_seconds FILE adds up the output of "times".
cpu_seconds() { awk '{ for (i = 1; i <= NF; i++) { split($i, t, "m"); sum += 60 * t[1] + t[2] } } END { printf "%.0f", sum }' "$1"; }

# idle_seconds prints how long the cores have had nothing to do, in sum. Only Linux tells.
idle_seconds() { if [ -r /proc/stat ]; then awk '$1 == "cpu" { printf "%d", ($5 + $6) / 100 }' /proc/stat; else echo 0; fi; }

# share VARIABLE VALUE exports a variable, also to the later sections.
share() { export "$1=$2" && printf 'export %s=%q\n' "$1" "$2" >>"$work/environment"; }

# note TEXT prints a line now, and again in the report.
note() { echo "$section: $1" | tee -a "$work/notes"; }

# not_run WHAT says that a section has left out its work.
not_run() { touch "$work/$section.not-run" && note "NOT RUN: $1"; }

# report SECTION… fails if one of the sections has failed, or has not ended.
report() {
  local name
  for name in test test-long test-all race; do
    [ ! -e "$work/$name.log" ] || slowest_packages $name
  done
  printf '\n=== %d s in all\n' "$SECONDS"
  cat "$work/summary" "$work/notes"
  failed_tests
  for name; do
    grep -q -- "^--- $name " "$work/summary" || { echo "the section $name has not ended"; return 1; }
  done
  ! grep -q FAILED "$work/summary"
}

slowest_packages() {
  printf '\n=== the slowest packages of %s\n' "$1"
  awk -F '\t' '/^(ok  |FAIL)\t/ { printf "%5.0f s  %s\n", $3, $2 }' "$work/$1.log" | sort -rn | sed -n 1,12p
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
    /^ *--- FAIL|^FAIL\t|^panic: |^fatal error: |^SIG[A-Z]+: |^signal: |^exit status |ThreadSanitizer|^WARNING: DATA RACE|^\t\t(Test|Fuzz|Example).* \(.*s\)$/ {
      flush(); add($0, 1); inTest = /--- FAIL/; next
    }
    !/^    / { inTest = 0 }
    inTest && NF { last[count++ % keep] = $0 }
    END {
      flush()
      for (i = 1; i <= n && shown < most; i++) # messages get the room that the names leave
        if (isName[i] || messages++ < most - names) { print lines[i]; shown++ }
    }' "$work"/*.log
}
