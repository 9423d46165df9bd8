# Runs the jobs of .ci/run: the default job on each push and pull request, and the others every night.
name: CI

on:
  push:
    branches: ["**"]
  workflow_call: # for the push of a tag, from release.yml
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
    env:
      CCACHE_DIR: /var/cache/lockd-ccache
      CCACHE_MAXSIZE: 1G
    steps:
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends bzip2 ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # A job starts from its own last cache, or else from that of the default job.
      - uses: actions/cache/restore@v4
        id: ccache
        with:
          path: /var/cache/lockd-ccache
          key: ccache-${{ matrix.job }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: |
            ccache-${{ matrix.job }}-
            ccache-default-
      - run: .ci/run --full "$JOB"
        env:
          JOB: ${{ matrix.job }}
      - uses: actions/cache/save@v4
        if: ${{ !cancelled() && steps.ccache.outcome == 'success' }}
        with:
          path: /var/cache/lockd-ccache
          key: ${{ steps.ccache.outputs.cache-primary-key }}
