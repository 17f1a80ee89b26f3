# shellcheck shell=bash
# The sections packaging, chart and proxies of .ci/run. They compile large tools, and rarely have news.
#
# So .ci/passed has a fingerprint of the files with which each has last passed. A section runs if its files differ from
# that, or if ALWAYS is set. This needs no base commit, and a change counts until a run has passed with it.

packaging_tests='TestDist|TestBundles|TestGoInstallAndGoGet'
chart_tests='TestChartRenders|TestChartInstalls|TestChartRuns'
proxies_tests='TestDocumentedProxies|TestGoWorkersBehindTheDocumentedProxies'
deployment_tests="$packaging_tests|$chart_tests|$proxies_tests"

packaging() {
  if_changed packaging ./e2e/install "$packaging_tests" e2e/install tools packaging scripts/dist.sh deploy ':!deploy/helm' \
    go.mod LICENSE internal/layout/release.go cmd/reprise/version.go 'cmd/reprise/internal/nodes/demo*'
}

chart() {
  if_changed chart ./e2e/install "$chart_tests" e2e/install tools/manifests tools/go.mod deploy/helm deploy/image \
    deploy/prometheus 'docs/*/kubernetes*' docs/deploy/autoscaling.md internal/layout/release.go
}

proxies() { if_changed proxies ./cmd/reprise "$proxies_tests" 'cmd/reprise/*proxies_test.go' docs/deploy/proxies.md go.mod; }

# if_changed SECTION PACKAGE TESTS PATH… installs what the tests need, runs them, and records the fingerprint.
if_changed() {
  local name=$1 package=$2 tests=$3 record test others
  record="$name $(fingerprint .ci/deployment.sh "${@:4}")" || return 1
  if [ -z "${ALWAYS:-}" ] && grep -qxF "$record" .ci/passed; then
    not_run "${tests//|/, }. Their files are as .ci/passed records them; make deployment runs them anyway."
    return
  fi
  [ -z "${CI:-}" ] || "install_for_$name" || return 1
  [ "$name" != packaging ] || check_tools || return 1
  REPRISE_TEST_LONG=1 go test -v -tags=long -count=1 -timeout=30m -run "^($tests)\$" "$package" | tee "$work/verbose" || return 1
  if grep -q '^ *--- SKIP' "$work/verbose"; then
    not_run 'some tests, which need a program or root.'
    [ -z "${CI:-}${ALWAYS:-}" ]
    return
  fi
  for test in ${tests//|/ }; do
    grep -q "^--- PASS: $test " "$work/verbose" || { echo "$package has no $test; correct .ci/deployment.sh"; return 1; }
  done
  grep -qxF "$record" .ci/passed && return
  others=$(sed "/^$name /d" .ci/passed) && printf '%s\n' "$others" "$record" | LC_ALL=C sort >.ci/passed &&
    note "Commit .ci/passed with its new line: $record"
}

# The module in tools imports the types of Kubernetes, so even its static checks compile for minutes.
check_tools() (cd tools && go vet ./... && staticcheck ./...)

# fingerprint PATH… hashes the names and contents of files, also of uncommitted ones. It fails if a path matches none.
fingerprint() {
  local file
  git ls-files --cached --others --exclude-standard --error-unmatch -z -- "$@" | LC_ALL=C sort -z |
    while IFS= read -rd '' file; do
      [ ! -x "$file" ] || echo executable
      [ ! -e "$file" ] || { echo "$file" && git hash-object "$file"; } || exit 1
    done | git hash-object --stdin
}
