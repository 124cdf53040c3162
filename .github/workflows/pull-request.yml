name: pull-request
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
jobs:
  pull-request:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        # The parts that need the native binary share a job, so that it is compiled once.
        parts: [tests, style benchmarks simulation, end-to-end drills]
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-dotnet@v4
        with:
          global-json-file: global.json
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo env "PATH=$PATH" "DOTNET_ROOT=$DOTNET_ROOT" .ci/run ${{ matrix.parts }}
  long:
    if: github.event_name == 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-dotnet@v4
        with:
          global-json-file: global.json
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo env "PATH=$PATH" .ci/install "$RUNNER_TEMP"
      - run: >-
          sudo env "PATH=$PATH:$RUNNER_TEMP/kubectl" "DOTNET_ROOT=$DOTNET_ROOT" "KUBE_BIN=$RUNNER_TEMP/kubernetes/bin"
          .ci/long --changed "origin/$GITHUB_BASE_REF"
