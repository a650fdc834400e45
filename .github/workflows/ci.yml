name: CI

on:
  pull_request:
  push:
    branches: [main]
  workflow_call:

permissions:
  contents: read

jobs:
  plan:
    runs-on: ubuntu-24.04
    outputs:
      suites: ${{ steps.matrix.outputs.ci }}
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
    timeout-minutes: 40
    container:
      # The tests compare with Corosync 3.1.7, which Debian 12 has, and make hosts in network namespaces.
      # Node is the release that the .deb and the .rpm carry.
      image: node:26.15.1-bookworm
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: .ci/prepare-container
      - run: .ci/run "$SUITE"
        env:
          SUITE: ${{ matrix.suite }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-logs-${{ matrix.suite }}
          path: test-logs

  workflows:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: docker://rhysd/actionlint:1.7.12
