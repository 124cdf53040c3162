name: prepare
description: Gives a job's Debian container the .NET SDK and micromamba. The scripts in .ci install the rest.
runs:
  using: composite
  steps:
    # The checkout belongs to the runner's user, and the container runs as root.
    - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    - uses: actions/setup-dotnet@v4
      with:
        global-json-file: global.json
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
