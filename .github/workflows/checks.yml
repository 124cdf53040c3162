# One build, and then a job for each part of .ci/run and of .ci/long. The other workflows call this one.
name: checks
on:
  workflow_call:
    inputs:
      long:
        description: The parts of .ci/long to run; all, none, or those that changed since the pull request's base
        type: string
        required: true
permissions:
  contents: read
defaults:
  run:
    shell: bash
jobs:
  build:
    runs-on: ubuntu-24.04
    container: buildpack-deps:bookworm
    timeout-minutes: 60
    outputs:
      commands: ${{ steps.plan.outputs.commands }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      # `.ci/run` compares the hash of the binary's inputs before it uses an earlier one.
      - uses: actions/cache@v4
        with:
          path: artifacts/native
          key: native-${{ github.sha }}
          restore-keys: native-
      - run: .ci/run build
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: logs of the build
          path: artifacts/logs
          overwrite: true
          retention-days: 14
      - run: .ci/build-archive pack artifacts/build.tar.gz
      - uses: actions/upload-artifact@v4
        with:
          name: build
          path: artifacts/build.tar.gz
          compression-level: 0
          retention-days: 3
      - id: plan
        env:
          LONG: ${{ inputs.long }}
        run: |
          case $LONG in
            all) long=$(.ci/long --list) ;;
            changed) long=$(.ci/long --list --changed "origin/$GITHUB_BASE_REF") ;;
            *) long= ;;
          esac
          commands=$(
            for part in tests style benchmarks simulation end-to-end drills; do echo "run $part"; done
            for part in $long; do echo "long $part"; done)
          echo "commands=$(jq --compact-output --null-input --raw-input '[inputs]' <<<"$commands")" >>"$GITHUB_OUTPUT"

  part:
    needs: build
    name: ${{ matrix.command }}
    runs-on: ubuntu-24.04
    container:
      image: buildpack-deps:bookworm
      # The tests create namespaces, cgroups and loop devices. Overlay mounts need a directory that is not an overlay.
      options: --privileged --init --cgroupns=host --volume /dev:/dev --volume /tmp --volume /var/tmp
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        command: ${{ fromJSON(needs.build.outputs.commands) }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - uses: actions/download-artifact@v4
        with:
          name: build
          path: artifacts
      - run: .ci/build-archive unpack artifacts/build.tar.gz
      # The runner's kernel otherwise denies the user namespaces that the tests without root need.
      - run: |
          setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          if [ -f "$setting" ]; then echo 0 >"$setting"; fi
      - run: .ci/${{ matrix.command }}
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: logs of ${{ matrix.command }}
          path: |
            artifacts/logs
            artifacts/long
          overwrite: true
          retention-days: 14
