# Runs the jobs of .ci/jobs.json in parallel, and the README's commands on other systems.
# docs/reference/platforms.md says what each platform is expected to do.
name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 3 * * *'

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  table:
    name: Read the table of jobs
    runs-on: ubuntu-latest
    outputs:
      names: ${{ steps.read.outputs.names }}
    steps:
      - uses: actions/checkout@v4
      - id: read
        env:
          KINDS: ${{ github.event_name == 'schedule' && '["always","turn","daily"]' || '["always","turn"]' }}
        run: |
          names=$(jq -c --argjson kinds "$KINDS" '[.jobs[] | select(.when | IN($kinds[])) | .name]' .ci/jobs.json)
          echo "names=$names" >> "$GITHUB_OUTPUT"

  job:
    name: ${{ matrix.name }}
    needs: table
    runs-on: ubuntu-latest
    timeout-minutes: 60
    # The table names Debian's packages, and some tests create network namespaces.
    container:
      image: node:26-trixie
      options: --privileged --init
    strategy:
      fail-fast: false
      matrix:
        name: ${{ fromJSON(needs.table.outputs.names) }}
    steps:
      - uses: actions/checkout@v4
        with:
          # Some checks build earlier versions from their commits.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2
      - run: git config --global --add safe.directory "$PWD"
      - run: .ci/run ${{ matrix.name }}

  readme:
    name: The README's commands, and shard ${{ matrix.shard }} of the slow tests
    runs-on: ubuntu-latest
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        shard: [1/2, 2/2]
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v4
        with:
          node-version: '26'
          cache: npm
      - run: npm ci
      - run: npm run testnet -- --demo
      - run: npm test
      - run: npm run test:faults -- --shard ${{ matrix.shard }}

  package:
    name: Package
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: '26'
          cache: npm
      - uses: mlugg/setup-zig@v2
        with:
          version: 0.15.2
      - run: npm ci
      - run: npm pack
      - uses: actions/upload-artifact@v4
        with:
          name: package
          path: catenary-*.tgz
          if-no-files-found: error

  others:
    name: ${{ matrix.runner }}
    needs: package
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
          node-version: '26'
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
