name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # tests build earlier releases from the history
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - name: Run all tests as root, which AF_XDP and network namespaces need
        run: |
          sudo git config --global --add safe.directory "$PWD"
          sudo env "PATH=$PATH" .ci/run
