name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

concurrency: release-${{ github.ref }}

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  publish:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: npm
    permissions:
      contents: write # creates the release
      id-token: write # signs the provenance
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26.15.1
          package-manager-cache: false
      - run: sudo apt-get update -q && sudo apt-get install -q -y --no-install-recommends rpm
      - run: npm ci
      - name: Name this repository in the packages, as provenance requires
        run: npm pkg set --workspaces repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
      - name: Let npm take the token for its registry from the environment
        run: |
          registry=$(npm config get registry)
          echo "${registry#https:}:_authToken=\${NODE_AUTH_TOKEN}" >> ~/.npmrc
      - run: npm run release -- --tag "$GITHUB_REF_NAME"
        env:
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
          NPM_CONFIG_PROVENANCE: "true"
      # gh keeps a release as a draft until it has all files, so a published one is complete.
      - name: Create the GitHub release, unless an earlier run has completed it
        working-directory: tools/distribution/dist/packages/release
        run: |
          draft=$(gh release list --json tagName,isDraft --jq '.[] | select(.tagName == env.GITHUB_REF_NAME).isDraft')
          if [ "$draft" = false ]; then exit 0; fi
          if [ "$draft" = true ]; then gh release delete "$GITHUB_REF_NAME" --yes; fi
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file NOTES.md ./*
        env:
          GH_TOKEN: ${{ github.token }}
