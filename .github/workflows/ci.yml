name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        part: [quick, system, race, igb, mutants]
    uses: ./.github/workflows/run.yml
    with:
      name: ${{ matrix.part }}
      command: .ci/run ${{ matrix.part }}
      minutes: 30
