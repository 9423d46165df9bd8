# Runs the jobs of .ci/run that .github/select_jobs chooses. CONTRIBUTING.md says which ones run when.
name: CI
run-name: ${{ github.event.schedule == '17 2 * * 0' && 'Weekly' || '' }} # select_jobs looks for this name

on:
  push:
    branches: ["**"]
  workflow_call: # for the push of a tag, from release.yml
  pull_request:
  schedule:
    - cron: "17 2 * * 0"
    - cron: "17 2 * * 1-6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    permissions:
      actions: read
      contents: read
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - id: list
        shell: bash
        run: |
          names=$(.github/select_jobs)
          echo "jobs=$(jq -Rcn '[inputs]' <<<"$names")" >>"$GITHUB_OUTPUT"
        env:
          GH_TOKEN: ${{ github.token }}
          BASE: >-
            ${{ github.event.pull_request.base.sha
            || github.ref_name == github.event.repository.default_branch && github.event.before
            || format('origin/{0}', github.event.repository.default_branch) }}
          IS_WEEKLY: ${{ github.event.schedule == '17 2 * * 0' }}

  run:
    name: ${{ matrix.job }}
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 180 # with an empty compiler cache
    strategy:
      fail-fast: false
      matrix:
        job: ${{ fromJSON(needs.list.outputs.jobs) }}
    container:
      image: debian:12
      # Tests create namespaces, cgroups and mounts, wait until orphaned processes are gone, and keep data in /dev/shm.
      options: --privileged --init --shm-size=4g
    env:
      CCACHE_DIR: /var/cache/lockd-ccache
      CCACHE_MAXSIZE: 1G
      LANG: C.UTF-8
      CACHE: ${{ (startsWith(matrix.job, 'asan') || matrix.job == 'fuzz') && 'asan' || 'ccache' }}
    steps:
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends bzip2 ca-certificates git zstd
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-version: 2.9.0-0
          init-shell: none
      # Each job starts from the cache of a job that runs on every push. GitHub deletes a cache that is unused for seven days,
      # so a weekly job would lose one of its own. The nightly jobs keep these two in use.
      - uses: actions/cache/restore@v5
        id: ccache
        with:
          path: /var/cache/lockd-ccache
          key: ${{ env.CACHE }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: ${{ env.CACHE }}-
      - run: .ci/run --full "$JOB"
        env:
          JOB: ${{ matrix.job }}
      - uses: actions/cache/save@v5
        if: ${{ !cancelled() && (matrix.job == 'default' || matrix.job == 'asan_tests') && steps.ccache.outcome == 'success' }}
        with:
          path: /var/cache/lockd-ccache
          key: ${{ steps.ccache.outputs.cache-primary-key }}
