name: Scheduled

on:
  schedule:
    - cron: "23 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: .ci/fuzz 2m
      - name: Keep the failing inputs
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: fuzz-inputs
          path: "**/testdata/fuzz/"

  # Mixed clusters with every release, of which each change gets a sample.
  compat:
    runs-on: ubuntu-24.04
    container:
      image: buildpack-deps:bookworm # .ci/install needs Debian 12
      options: --init # reaps the processes that the tests orphan
    timeout-minutes: 120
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
      - run: .ci/install
      - run: make compat

  lives:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: go test ./internal/testing/e2e/life -run TestLife -life-seeds 40 -timeout 170m
        env:
          TEST_TAE_LONG: "1"
      - name: Keep the logs of the failed lives
        if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: life-logs
          path: |
            /tmp/tae-life-*/transcript
            /tmp/tae-life-*/n*/log

  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: .ci/run --strict vulnerabilities
