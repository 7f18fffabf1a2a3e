name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  # Each step of .ci/run but install is a job.
  step:
    name: ${{ matrix.step }}
    strategy:
      fail-fast: false
      matrix:
        step: [lint, tests, integration, compat, static, race, fuzz, vulnerabilities]
    runs-on: ubuntu-24.04
    container:
      image: buildpack-deps:bookworm # .ci/install needs Debian 12
      options: --init # reaps the processes that the tests orphan
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the releases are built from the history
          persist-credentials: false
      - name: Trust the checkout, which another user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run --strict install ${{ matrix.step }}

  # The README's command, on a machine that has only Go.
  quick:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: go test -short -vet=off ./...
      - run: go test -timeout 40m ./...

  # The Dockerfile and the Compose file, which need a Docker engine.
  compose:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: sudo env "PATH=$PATH" .ci/test-compose
