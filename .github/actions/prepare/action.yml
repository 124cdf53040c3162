name: prepare
description: Gives a job's Debian container the .NET SDK, Node.js and micromamba. The scripts in .ci install the rest.
runs:
  using: composite
  steps:
    # The checkout belongs to the runner's user, and the container runs as root.
    - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    # This version installs the latest SDK only for "rollForward": "latestFeature", and otherwise the file's oldest.
    - uses: actions/setup-dotnet@v4
      with:
        global-json-file: global.json
    # The image of the ASP.NET test is made of the host's files.
    - run: ln -s "$DOTNET_ROOT/dotnet" /usr/bin/dotnet
      shell: bash
    # For the dashboard's libraries. Debian 12's is too old for the npm clients.
    - uses: actions/setup-node@v4
      with:
        node-version: 26
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
