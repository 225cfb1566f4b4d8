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
          - needs race integration
          - simulator
          - needs suites
    uses: ./.github/workflows/run.yml
    with:
      command: .ci/run ${{ matrix.stages }}
      cache: ${{ matrix.stages }}
      minutes: 120 # with cold caches, on the two cores of a private repository's runner

  # The README's "make test", as an ordinary user. On the Mac, it lists the tests that need Linux as left out.
  test:
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          check-latest: true
      - run: make test
      - name: Run the integration tests that need only Go
        run: TESTKIT_TARGET="test" make integration CLUSTER_JOBS=3 # the Mac has three cores and 7 GB
