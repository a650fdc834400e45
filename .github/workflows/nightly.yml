name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      # The oldest supported line of Node, since CI has the one that the packages carry.
      image: node:20-bookworm
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # the suite "upgrade" builds an earlier commit
      - run: .ci/prepare-container
      - run: .ci/run nightly
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-logs
          path: test-logs
