# Runs the jobs of .ci/run: the default job on each push and pull request, and the others every night.
name: CI

on:
  push:
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
    steps:
      - uses: actions/checkout@v4
      - id: list
        shell: bash
        run: |
          case $GITHUB_EVENT_NAME in
            push | pull_request) names=default ;;
            *) names=$(.ci/run --list | grep -vx default) ;;
          esac
          echo "jobs=$(jq -Rcn '[inputs]' <<<"$names")" >>"$GITHUB_OUTPUT"

  run:
    name: ${{ matrix.job }}
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        job: ${{ fromJSON(needs.list.outputs.jobs) }}
    container:
      image: debian:12
      # Tests create namespaces, cgroups and mounts, and wait until orphaned processes are gone.
      options: --privileged --init
    steps:
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - if: contains(fromJSON('["compare", "fencing", "manifests", "newest", "python", "versions", "workflow"]'), matrix.job)
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run --full "$JOB"
        env:
          JOB: ${{ matrix.job }}
