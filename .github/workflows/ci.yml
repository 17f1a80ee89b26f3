# Each job calls sections of .ci/run. The section workflow checks that none is missing here.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    name: ${{ matrix.name }}
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: static
            sections: modules javascript python format workflow typescript python-lint vet lint analyzer
          - name: tests
            sections: browser alerts javascript python postgres demo test test-long
          - name: race
            sections: race
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # tests build earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false # root has its own
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
      # Root installs programs.
      - run: sudo env "PATH=$PATH" CI=true bash .ci/run ${{ matrix.sections }}

  nightly:
    name: ${{ matrix.name }}
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: all tests
            sections: browser alerts javascript python postgres seaweedfs deployment tools test-all
          - name: race on whole nodes
            sections: race-nodes
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
      # Root also makes a network namespace for the chart.
      - run: sudo env "PATH=$PATH" CI=true bash .ci/run ${{ matrix.sections }}
