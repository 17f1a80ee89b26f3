#!/bin/sh
# Builds the archives, packages and container images of the working tree; docs/start/install.md describes them.
# It needs Go, git and tar, for Windows also zip, and for the npm packages Node.js 26.
#
#   TARGETS    systems to build for, such as "linux/amd64 darwin/arm64"; default: all
#   PACKAGES   kinds of packages; default: "deb rpm image npm wheel"; empty: none. The first three are for Linux.
#   DIST       directory for the results; default: dist
set -eu
umask 022
cd "$(dirname "$0")/.."
targets=${TARGETS:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64}
packages=${PACKAGES-deb rpm image npm wheel}
dist=${DIST:-dist}
unset GOOS GOARCH GOAMD64 GOARM64
export GOWORK=off LC_ALL=C

fail() {
  echo "dist: $*" >&2
  exit 1
}

# go_for TARGET ARGUMENT… runs the go command for a target. Without cgo, a program is static.
go_for() (
  export GOOS="${1%/*}" GOARCH="${1#*/}" CGO_ENABLED=0
  shift
  go "$@"
)

# build TARGET writes the program to $work/TARGET.
build() {
  go_for "$1" build -trimpath -buildvcs=false -ldflags "-s -w -X main.linkedCommit=$commit$dirty" -o "$work/$1/" ./cmd/reprise
}

# version_of PROGRAM prints the tag without its "v". Without a tag, it prints a version that package
# managers sort by the time of the commit, and before the release.
version_of() {
  tag=$(git tag --points-at HEAD --list 'v[0-9]*.[0-9]*.[0-9]*' | tail -n 1)
  if [ -n "$tag" ] && [ -z "$dirty" ]; then
    echo "${tag#v}"
    return
  fi
  release=$("$1" version | awk '$1 == "Release" { print $2 }')
  stamp=$(TZ=UTC git log -1 --no-show-signature --date=format-local:%Y%m%d%H%M%S --format=%cd)
  printf '%s.0-%s.g%.8s%s\n' "$release" "$stamp" "$commit" "${dirty:+.dirty}"
}

name_of() { echo "reprise_${version}_${1%/*}_${1#*/}"; }

# licenses TARGET DIRECTORY copies the licences and notices of all modules in the program.
licenses() {
  go_for "$1" list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}} {{.Dir}}{{end}}{{end}}' ./cmd/reprise >"$work/modules"
  sort -u -o "$work/modules" "$work/modules"
  mkdir "$2"
  cat >"$2/README.txt" <<END
The program contains the Go standard library and the modules below, all unchanged.
This directory has their licences and notices. Some use the Mozilla Public License 2.0.
To get the source code of a module, run: go mod download -json MODULE@VERSION

END
  while read -r module module_version source; do
    echo "$module@$module_version" >>"$2/README.txt"
    (cd "$source" && find . -type f ! -name '*.go') | grep -iE '/((un)?licen[cs]e|copying|copyright|notice|patents)[^/]*$' >"$work/texts" || :
    grep -qiE '^\./((un)?licen[cs]e|copying)[^/]*$' "$work/texts" || fail "the module $module has no licence file"
    while read -r text; do
      mkdir -p "$2/$module/${text%/*}"
      cat "$source/$text" >"$2/$module/$text" # cp would keep the file read-only
    done <"$work/texts"
  done <"$work/modules"
  # Not every installation of Go has its licence. The modules of the Go project have the same one.
  cp -R "$2/golang.org/x/sys" "$2/go"
}

# archive TARGET NAME packs the directory $work/NAME.
archive() {
  if [ "${1%/*}" = windows ]; then
    (cd "$work" && zip -qrX "out/$2.zip" "$2")
    return
  fi
  # If root unpacks the archive, the files must not belong to the user ID of the builder.
  case $(tar --version) in
    *GNU*) owner='--owner=0 --group=0' ;;
    *) owner='--uid 0 --gid 0' ;;
  esac
  # shellcheck disable=SC2086 # $owner has several words
  COPYFILE_DISABLE=1 tar $owner --numeric-owner -czf "$work/out/$2.tar.gz" -C "$work" "$2"
}

# package KIND ARCHITECTURE NAME makes a package or an image of the directory $work/NAME.
package() {
  if [ "$1" = image ]; then
    go -C tools run ./image -files "$work/$3" -settings "$PWD/deploy/image/reprise.yaml" -arch "$2" -version "$version" \
      -commit "$commit" -time "$committed" -o "$work/out/$3.image.tar"
    return
  fi
  VERSION=$version ARCH=$2 FILES=$work/$3 \
    go run -modfile=tools/go.mod github.com/goreleaser/nfpm/v2/cmd/nfpm package --config packaging/nfpm.yaml --target "$work/out/$3.$1" >/dev/null
}

# compile_typescript builds a copy of the package in $work/typescript, so that no old output gets into it.
compile_typescript() (
  mkdir "$work/typescript"
  cp -R typescript/src typescript/*.json typescript/*.md "$work/typescript"
  if [ -d typescript/node_modules ]; then
    ln -s "$PWD/typescript/node_modules" "$work/typescript"
  else
    npm --prefix "$work/typescript" ci --engine-strict --ignore-scripts --no-audit --no-fund --loglevel=error
  fi
  cd "$work/typescript" && npm run --silent build
) >&2

# bundle KIND makes the npm packages or the wheels: those of all targets, and that for TypeScript or Python.
bundle() {
  if [ "$1" = npm ]; then sdk=$work/typescript; else sdk=$PWD/python; fi
  set -- -kind "$1" -sdk "$sdk" -version "$version" -time "$committed" -o "$work/out"
  for target in $targets; do
    set -- "$@" "$target=$work/$(name_of "$target")"
  done
  go -C tools run ./bundle "$@"
}

checksums() {
  if command -v sha256sum >/dev/null; then sha256sum "$@"; else shasum -a 256 "$@"; fi
}

case $targets in
  *windows/*) command -v zip >/dev/null || fail "the archive for Windows needs zip; install it, or set TARGETS" ;;
esac
linux_packages='' bundles=''
for kind in $packages; do
  case $kind in
    npm | wheel) bundles="$bundles $kind" ;;
    *) linux_packages="$linux_packages $kind" ;;
  esac
done
commit=$(git rev-parse HEAD)
committed=$(git log -1 --no-show-signature --format=%ct)
dirty=$(git status --porcelain)
dirty=${dirty:++dirty}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
mkdir "$work/out" "$work/completions"
case $bundles in
  *npm*)
    command -v npm >/dev/null || fail "the package for TypeScript needs Node.js 26 and npm; install them, or set PACKAGES without npm"
    compile_typescript
    ;;
esac

# The program for this machine knows the release and the completions.
host=$(go env GOHOSTOS)/$(go env GOHOSTARCH)
build "$host"
version=$(version_of "$work/$host/reprise")
for shell in bash fish zsh; do
  "$work/$host/reprise" completion $shell >"$work/completions/reprise.$shell"
done
"$work/$host/reprise" completion powershell >"$work/completions/reprise.ps1"

for target in $targets; do
  echo "building $target" >&2
  name=$(name_of "$target")
  build "$target"
  mkdir "$work/$name"
  cp -R "$work/$target"/* "$work/completions" LICENSE "$work/$name"
  mkdir "$work/$name/docs"
  for part in docs/README.md docs/*/; do cp -R "${part%/}" "$work/$name/docs"; done
  licenses "$target" "$work/$name/licenses"
  go -C tools run ./sbom "$work/$target"/* "$version" "$(git log -1 --no-show-signature --format=%cI)" >"$work/out/$name.cdx.json"
  if [ "${target%/*}" = linux ]; then
    cp packaging/reprise.service packaging/reprise.yaml "$work/$name"
    for kind in $linux_packages; do
      package "$kind" "${target#*/}" "$name"
    done
  fi
  archive "$target" "$name"
done
for kind in $bundles; do
  bundle "$kind"
done

sums=reprise_${version}_checksums.txt
(cd "$work/out" && checksums reprise*) >"$work/$sums"
mkdir -p "$dist"
for file in "$work/out"/* "$work/$sums"; do
  mv "$file" "$dist"
  echo "$dist/${file##*/}"
done
