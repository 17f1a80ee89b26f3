# shellcheck shell=bash
# The sections of .ci/run that install programs.

modules() { go mod download && go mod verify; }

# from_debian PACKAGE… installs packages. Their servers would start and stay, unless a policy forbids that meanwhile.
from_debian() (
  policy=/usr/sbin/policy-rc.d
  if [ ! -e $policy ]; then
    trap 'rm -f $policy' EXIT
    printf '#!/bin/sh\nexit 101\n' >$policy && chmod +x $policy || exit 1
  fi
  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$@" >/dev/null
)

# The tests of the console need a browser. Outside of CI nothing is installed, and they may be skipped.
browser() {
  [ -z "${CI:-}" ] || command -v chromium || command -v google-chrome || from_debian chromium fonts-dejavu-core
}

# The tests of the TypeScript package, with the JavaScript SDK and with Azurite need these and Node.js. Outside of CI they may be skipped, too.
javascript() { [ -z "${CI:-}" ] || scripts/javascript.sh; }

# The Python package is checked and tested with the oldest Python that it supports. Python is not self-contained, so its
# environment stays until the run ends. Outside of CI, the programs on the PATH are used, or their checks are skipped.
python() {
  [ -n "${CI:-}" ] || return 0
  conda_environment "$work/python" python=3.11 pip pytest=9 pydantic=2 mypy=2.3 ruff=0.16 && share PATH "$work/python/bin:$PATH"
}

# A test runs the documented alerts with promtool. Outside of CI it may be skipped. Installing Debian's package would
# start a server, so only this program is taken from it.
alerts() {
  [ -z "${CI:-}" ] || command -v promtool || (
    dir=$(mktemp -d) && trap 'rm -rf "$dir"' EXIT && cd "$dir" &&
      apt-get update -qq && apt-get download -qq prometheus && dpkg-deb -x prometheus_*.deb . && install usr/bin/promtool /usr/local/bin
  )
}

# The nightly tests of the packages, the Helm chart and the proxies need these.
deployment() {
  [ -n "${CI:-}" ] || return 0
  { command -v haproxy || from_debian haproxy; } && { command -v nginx || from_debian nginx-light; } &&
    { python3 -m pip --version || from_debian python3-pip; } &&
    from_conda docker-compose docker-compose && from_conda helm kubernetes-helm &&
    from_conda 'kube-apiserver kube-controller-manager kubectl etcd' kubernetes-server kubernetes-client etcd
}

# A nightly test makes backups in SeaweedFS, an S3 server. Outside of CI it may be skipped.
seaweedfs() { [ -z "${CI:-}" ] || from_conda weed seaweedfs; }

# from_conda 'PROGRAM…' PACKAGE… installs self-contained programs from conda-forge, unless all of them are there.
from_conda() (
  read -ra programs <<<"$1" && shift
  type -P "${programs[@]}" && exit
  dir=$(mktemp -d) && trap 'rm -rf "$dir"' EXIT &&
    conda_environment "$dir/env" "$@" && cd "$dir/env/bin" && install "${programs[@]}" /usr/local/bin
)

# conda_environment DIRECTORY PACKAGE… installs packages from conda-forge in a new directory.
conda_environment() {
  if ! command -v micromamba >/dev/null; then
    printf 'This section needs micromamba, to install %s.\n' "${*:2}"
    return 1
  fi
  micromamba create -y -q -p "$1" --override-channels -c conda-forge "${@:2}"
}
