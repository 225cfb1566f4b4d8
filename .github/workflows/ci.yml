# Runs .ci/run on each pull request. It uses no secret, and can only read the repository.
name: ci

on:
  pull_request:

permissions: {}

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: read
    # scripts/needs.sh installs Debian's packages, as root. Ubuntu has Chromium only as a snap.
    container:
      # The simulator fits one release of Go, so this is that of go.mod.
      image: golang:1.26-bookworm
      # The suites mount file systems, make namespaces, trace and kill processes, and listen on ::1.
      options: --privileged --init --ulimit nofile=65536:65536 --sysctl net.ipv6.conf.all.disable_ipv6=0
      volumes:
        - /dev:/dev # loop devices that the kernel adds later appear only in the host's /dev
        - /tmp # an overlay mount cannot write into the container's own overlay
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # test/releases builds earlier releases
          persist-credentials: false
      - name: Let git read a checkout that belongs to the runner's user
        run: git config --system --add safe.directory '*'
      - name: Install micromamba, with which the tests get SeaweedFS
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Run all checks
        run: .ci/run
