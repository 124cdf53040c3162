name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  nightly:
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
      # .ci/run also installs the tools that the long suites need.
      - run: sudo env "PATH=$PATH" "DOTNET_ROOT=$DOTNET_ROOT" .ci/run
      - run: sudo env "PATH=$PATH" "DOTNET_ROOT=$DOTNET_ROOT" .ci/long
