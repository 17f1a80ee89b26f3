#!/bin/sh
# Installs the npm packages for the tests with the JavaScript SDK and with Azurite, and builds the TypeScript package.
# It needs Node.js 26 and npm.
set -eu
cd "$(dirname "$0")/.."

install() { npm ci --engine-strict --ignore-scripts --no-audit --no-fund --loglevel=error; }

for project in examples/javascript e2e/azurite e2e/javascript; do (cd $project && install); done

# The example installs a copy of the package, so that is built first.
(cd typescript && install && npm run --silent build)
(cd examples/typescript && install)
