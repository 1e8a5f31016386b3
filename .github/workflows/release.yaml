name: release

on:
  push:
    tags: ['v*']

permissions:
  contents: write

jobs:
  release:
    runs-on: ubuntu-latest
    container:
      image: node:26-bookworm
      # Without an init process, killed orphans remain as zombies.
      options: --init
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      # The checkout belongs to the host's user.
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: npm test
      - run: apt-get update && apt-get install -y --no-install-recommends gh maven
      - run: npm run pack
      # A file is missing if the tag and the version of the package differ, or if Maven has failed.
      - run: gh release create "$GITHUB_REF_NAME" "release/conclave-${GITHUB_REF_NAME#v}.tgz" "release/conclave-zookeeper-${GITHUB_REF_NAME#v}.tgz" --draft --verify-tag --notes 'See CHANGELOG.md.'
        env:
          GH_TOKEN: ${{ github.token }}
