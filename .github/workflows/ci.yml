# This workflow is checked with actionlint, but has not yet run on GitHub.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
    inputs:
      long:
        description: Run this part of .ci/long instead of .ci/run
        type: choice
        options: [seeds, twins, mutations, clusters, crates, packages, machines, watchdog, differential, soaks]

permissions:
  contents: read

concurrency:
  group: ${{ github.ref }}-${{ inputs.long }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.long && 360 || 120 }}
    container:
      # The tests compare with Debian 12's Pacemaker, and create namespaces, cgroups and loop devices.
      image: rust:1.100-bookworm
      options: --privileged --init --volume /dev:/dev --tmpfs /tmp:exec
    steps:
      - uses: actions/checkout@v4
        with:
          # The last release is built from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - name: Let root use the runner's checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - if: ${{ !inputs.long }}
        run: .ci/run
      - if: ${{ inputs.long }}
        run: .ci/long "$PART"
        env:
          PART: ${{ inputs.long }}
