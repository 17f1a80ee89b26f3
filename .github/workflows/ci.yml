# Each job calls sections of .ci/run. The section workflow checks that none is missing here.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  check:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: static
            sections: modules javascript format workflow typescript vet lint analyzer
          - name: tests
            sections: browser balancer alerts javascript postgres demo test compat test-long
          - name: race
            sections: race
          - name: deployment
            sections: packaging chart proxies
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # tests build earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false # root has its own
      - uses: mamba-org/setup-micromamba@v2
      # Root installs programs, and makes a network namespace for the chart.
      - run: sudo env "PATH=$PATH" CI=true bash .ci/run ${{ matrix.sections }}
