# Runs each part of "make soak" every night: its shards of the release check, so that they do not rot between releases,
# and one long round of its searches. A failure prints the command that replays it.
name: soak

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  parts:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.27.x
          check-latest: true
          cache: false
      - id: list
        run: |
          parts=$(go run ./internal/checks parts)
          echo "names=$(jq -Rc 'split(" ")' <<<"$parts")" >>"$GITHUB_OUTPUT"

  soak:
    needs: parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    uses: ./.github/workflows/run.yml
    with:
      # A job may take six hours, so a property gets one minute.
      command: |
        make needs
        apt-get update -qq
        apt-get install -y -qq --no-install-recommends prometheus podman debootstrap qemu-user-static
        export SOAK_SIMULATOR=2h SOAK_OPERATOR=1h SOAK_FUZZ=2m SOAK_ROUNDS=5 SOAK_SEEDS=3 SOAK_CHECKS=20000 SOAK_LIMIT=60
        make soak PARTS=${{ matrix.part }}
      cache: soak
      minutes: 360
