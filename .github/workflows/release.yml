name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
defaults:
  run:
    shell: bash
jobs:
  checks:
    uses: ./.github/workflows/checks.yml
    with:
      long: all

  files:
    runs-on: ubuntu-24.04
    container:
      image: buildpack-deps:bookworm
      # The check of each binary hides .NET in a mount namespace.
      options: --privileged --init
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: mkdir -p artifacts && .ci/release-notes "$GITHUB_REF_NAME" >artifacts/notes.md
      - run: .ci/release "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: |
            artifacts/release
            artifacts/notes.md
          if-no-files-found: error

  # Only this job may write to the repository, and it runs none of the project's code.
  publish:
    needs: [checks, files]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: gh release create "$GITHUB_REF_NAME" release/* --verify-tag --title "${GITHUB_REF_NAME#v}" --notes-file notes.md
