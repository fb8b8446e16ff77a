# The long jobs of .ci/run, every night. This workflow has not yet run on GitHub.
# It omits Kubernetes, which needs cgroup v1; run that job on another machine before a release.
name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  job:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        name:
          - bench-calls
          - bench-data
          - bench-work
          - command
          - databases
          - hosted
          - kills
          - mutants-transactions
          - mutants-work
          - network
          - packages
          - peers
          - releases
          - seeds
          - histories
          - server
    container:
      # The checks install Debian's packages, and create network namespaces.
      image: node:26-bookworm
      options: --init --privileged
      env:
        # The checkout belongs to the runner's user, and the container runs as root.
        GIT_CONFIG_COUNT: '1'
        GIT_CONFIG_KEY_0: safe.directory
        GIT_CONFIG_VALUE_0: '*'
    steps:
      - uses: actions/checkout@v5
        with:
          # The tests install earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: '1.27'
          cache: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: '25'
      - uses: actions/setup-python@v6
        with:
          python-version: '3.15'
      - name: Install Maven
        run: >-
          curl -fsSL https://archive.apache.org/dist/maven/maven-3/3.10.3/binaries/apache-maven-3.10.3-bin.tar.gz
          | tar -xz -C /usr/local --strip-components=1
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: bash .ci/run ${{ matrix.name }}
