name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  plan:
    runs-on: ubuntu-24.04
    outputs:
      suites: ${{ steps.matrix.outputs.nightly }}
      seed: ${{ steps.matrix.outputs.seed }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: matrix
        run: node tools/test-run/matrix.mjs >> "$GITHUB_OUTPUT"

  test:
    name: ${{ matrix.suite }}
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        suite: ${{ fromJSON(needs.plan.outputs.suites) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container:
      # The newest release of this line, since CI has the one that the packages carry.
      image: node:26-bookworm
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # the suite "upgrade" builds an earlier commit
      - run: .ci/prepare-container
      - run: .ci/run "$SUITE"
        env:
          SUITE: ${{ matrix.suite }}
          TEST_SEED: ${{ needs.plan.outputs.seed }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-logs-${{ matrix.suite }}
          path: test-logs
