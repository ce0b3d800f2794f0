name: test

on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch: # runs the nightly shards

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      shards: ${{ steps.list.outputs.shards }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        shell: bash
        run: |
          case $GITHUB_EVENT_NAME in
            push | pull_request) shards='[""]' ;;
            *) shards=$(testcontainers/scripts/nightly.sh --list | jq -Rnc '[inputs]') ;;
          esac
          echo "shards=$shards" >>"$GITHUB_OUTPUT"

  run:
    name: ${{ matrix.shard || 'make test-all' }}
    needs: plan
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    strategy:
      fail-fast: false
      matrix:
        shard: ${{ fromJSON(needs.plan.outputs.shards) }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # some tests build the last release
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false # the tests use root's caches
      - uses: mamba-org/setup-micromamba@v2
      # The tests install packages and drop packets, so they run as root.
      - name: Test
        env:
          TARGET: ${{ matrix.shard && 'nightly' || 'test-all' }}
          SHARD: ${{ matrix.shard }}
        run: |
          sudo git config --system --add safe.directory "$PWD"
          sudo env "PATH=$PATH" CI=true make "$TARGET" SHARD="$SHARD"
      - if: failure() && !matrix.shard
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: .cache/test
          include-hidden-files: true
