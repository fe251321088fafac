# Runs the README's commands on real machines. docs/reference/platforms.md says what each platform is expected to do.
name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  linux:
    name: Linux, Node.js ${{ matrix.node }}
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        node: ['20.19', '22', '24', '26']
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      - run: npm ci
      - run: npm run testnet -- --demo
      - run: npm test
      - run: npm run lint
        if: matrix.node == '24'
      - run: npm run test:faults
      - run: npm run test:long
        if: matrix.node == '24'

  package:
    name: Package, under Wine, qemu and Bun
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: '24'
          cache: npm
      - uses: mlugg/setup-zig@v2
        with:
          version: 0.15.2
      - run: |
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends wine wine64 qemu-user libstdc++6-arm64-cross
      - run: npm ci
      - run: npm pack
      - uses: actions/upload-artifact@v4
        with:
          name: package
          path: catenary-*.tgz
          if-no-files-found: error
      - run: npm run check -- platforms

  others:
    name: ${{ matrix.runner }}
    needs: package
    # a failure under Wine must not hide what the real machines say
    if: ${{ !cancelled() }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-24.04-arm, tests: test }
          - { runner: macos-latest, tests: test }
          - { runner: windows-latest, tests: 'test:fast' }
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: '24'
          cache: npm
      - run: npm ci
      - run: npm run testnet -- --demo
      - uses: actions/download-artifact@v4
        with:
          name: package
          path: ${{ runner.temp }}/project
      - name: Install the package without scripts
        working-directory: ${{ runner.temp }}/project
        run: |
          echo '{}' > package.json
          npm install --ignore-scripts ./catenary-*.tgz
      - name: Try the package with its prebuilt addon
        run: node scripts/checks/try-package.js "$RUNNER_TEMP/project"
      - run: npm run ${{ matrix.tests }}
