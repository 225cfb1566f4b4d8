# Runs the stages of .ci/run side by side. The runs on main fill the caches that pull requests start from.
name: ci

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  gate:
    strategy:
      fail-fast: false
      matrix:
        stages:
          - tidy unit kills
          - lint nested platforms
          - needs race programs
          - simulator
          - needs suites
    uses: ./.github/workflows/run.yml
    with:
      command: .ci/run ${{ matrix.stages }}
      cache: ${{ matrix.stages }}
      minutes: 60
