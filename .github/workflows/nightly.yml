name: Nightly
on:
  schedule:
    - cron: "43 0 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  all:
    uses: ./.github/workflows/run.yml
    with:
      name: nightly
      command: SEEDS=2000 .ci/run --keep-going all
      minutes: 180
