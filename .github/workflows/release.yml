# Builds the files once, attaches them to a draft, tests that binary, and publishes the draft if every check passes.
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
          overwrite: true

  checks:
    needs: files
    uses: ./.github/workflows/checks.yml
    with:
      long: all
      release: true

  # Only the last two jobs may write to the repository, and they run none of the project's code.
  draft:
    needs: files
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      # A repeated run replaces its draft, and never a published release.
      - run: |
          case $(gh release view "$GITHUB_REF_NAME" --json isDraft --jq .isDraft || true) in
            true) gh release delete "$GITHUB_REF_NAME" --yes ;;
            false) echo "error: $GITHUB_REF_NAME is already published; tag a new version" >&2; exit 1 ;;
          esac
          gh release create "$GITHUB_REF_NAME" release/* --draft --verify-tag --title "${GITHUB_REF_NAME#v}" \
            --notes-file notes.md

  publish:
    needs: [checks, draft]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      # A maintainer or another run can change a draft while the checks run.
      - run: |
          gh release download "$GITHUB_REF_NAME" --dir draft
          diff --recursive --brief release draft
      - run: gh release edit "$GITHUB_REF_NAME" --draft=false
