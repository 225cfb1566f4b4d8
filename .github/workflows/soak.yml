# Runs each part of "make soak" every night, with new seeds. A failure prints the command that replays it.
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
      - id: list
        run: echo "names=$(scripts/soak.sh --parts | jq -Rc 'split(" ")')" >>"$GITHUB_OUTPUT"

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
        make soak SOAK_PARTS=${{ matrix.part }} SOAK_LIMIT=60
      cache: soak
      minutes: 360
