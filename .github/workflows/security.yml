name: Security updates

on:
  schedule:
    - cron: "43 5 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Look for security releases of the Node that the packages carry
        shell: bash
        run: |
          pinned=$(grep -oP 'NODE_VERSION = "\K[\d.]+' tools/distribution/src/node-runtime.ts)
          newer=$(curl -fsS https://nodejs.org/dist/index.json | jq -r --arg pinned "$pinned" '
            def parts: ltrimstr("v") | split(".") | map(tonumber);
            ($pinned | parts) as $ours
            | map(select(.security).version | select(parts[0] == $ours[0] and parts > $ours)) | join(", ")')
          if [ -n "$newer" ]; then
            echo "::error::Node $pinned lacks the security fixes of $newer. Pin the newest release: see docs/contributors/releasing.md."
            exit 1
          fi
      - name: Look for advisories about the locked dependencies
        if: ${{ !cancelled() }}
        run: npm audit
