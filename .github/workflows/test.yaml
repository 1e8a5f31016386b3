name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'

permissions:
  contents: read

jobs:
  linux:
    if: github.event_name != 'schedule'
    strategy:
      fail-fast: false
      matrix:
        node: [20, 22, 24, 26]
    runs-on: ubuntu-latest
    container:
      image: node:${{ matrix.node }}-bookworm
      # Without an init process, killed orphans remain as zombies.
      options: --init
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          # Some tests read or build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      # The checkout belongs to the host's user.
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: npm test

  desktop:
    if: github.event_name != 'schedule'
    strategy:
      fail-fast: false
      matrix:
        system: [macos-latest, windows-latest]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm test

  nightly:
    if: github.event_name == 'schedule'
    strategy:
      fail-fast: false
      matrix:
        include:
          - { node: 20, command: 'npm run test:full' }
          - { node: 22, command: .ci/run }
          - { node: 24, command: .ci/run }
          - { node: 26, command: 'npm run test:full' }
    runs-on: ubuntu-latest
    container:
      # The tests unpack Chromium packages that only Debian has.
      image: node:${{ matrix.node }}-bookworm
      # The tests create network namespaces and mount small disks.
      options: --init --privileged
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: apt-get update && apt-get install -y --no-install-recommends default-jdk-headless iproute2 jq maven
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: ${{ matrix.command }}
