#!/bin/sh
# Runs the demo and the core tests for linux/arm64 in an emulator. It needs qemu-aarch64, which Debian has in the
# package qemu-user, but neither root nor binfmt_misc. Arguments replace the list of packages.
set -eu
cd "$(dirname "$0")/.."

if ! command -v qemu-aarch64 >/dev/null; then
  echo "qemu-aarch64 is missing; on Debian, install the package qemu-user" >&2
  exit 2
fi
[ $# -gt 0 ] || set -- . ./engine/... ./history ./internal/goroutine ./internal/pack ./internal/testing/authoring ./partition/... ./raftlog/... ./cluster/internal/nodetest

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
for_arm() { GOOS=linux GOARCH=arm64 CGO_ENABLED=0 go "$@"; }

# The demo starts its own executable as nodes, and the kernel cannot run that. But os.Executable drops the suffix
# " (deleted)" from the name. So with this name, the demo finds the script, which starts the emulator.
for_arm build -o "$work/reprise (deleted)" ./cmd/reprise
cat >"$work/reprise" <<'END'
#!/bin/sh
exec qemu-aarch64 "$0 (deleted)" "$@"
END
chmod +x "$work/reprise"

status=0
"$work/reprise" demo --dir docs || status=1
for_arm test -vet=off -timeout 60m -exec qemu-aarch64 "$@" || status=1
exit $status
