# One build, and then a job for each part of .ci/run and of .ci/long. The other workflows call this one.
name: checks
on:
  workflow_call:
    inputs:
      long:
        description: The parts of .ci/long to run; all, none, or those that changed since the pull request's base
        type: string
        required: true
      release:
        description: Test the x86-64 binary of this run's artifact "release", instead of compiling one
        type: boolean
        default: false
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
      - if: ${{ !inputs.release }}
        uses: actions/cache@v4
        with:
          path: artifacts/native
          key: native-${{ github.sha }}
          restore-keys: native-
      - if: inputs.release
        uses: actions/download-artifact@v4
        with:
          name: release
          path: artifacts/download
      # An artifact has no file modes. The build's archive passes the binary on to the other jobs.
      - if: inputs.release
        run: |
          (cd artifacts/download/release && sha256sum --check SHA256SUMS)
          install -D artifacts/download/release/controlplane-linux-x64 artifacts/native/controlplane
          echo "CONTROLPLANE_TEST_BINARY=$PWD/artifacts/native/controlplane" >>"$GITHUB_ENV"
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
          overwrite: true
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

  # The assemblies are the same on every system, so these jobs compile nothing.
  client:
    needs: build
    name: client on ${{ matrix.system }}
    runs-on: ${{ matrix.system }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        system: [windows-2025, macos-15]
    steps:
      # The tests compare files byte for byte.
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@v4
        with:
          global-json-file: global.json
      - uses: actions/download-artifact@v4
        with:
          name: build
          path: artifacts
      - run: tar -xzf artifacts/build.tar.gz tests/ControlPlane.Tests/bin
      - run: dotnet tests/ControlPlane.Tests/bin/Release/net11.0/ControlPlane.Tests.dll -trait System=Any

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
      # The tests of `run tests` call the managed assemblies in process, and start the binary that was built with them.
      - if: inputs.release && matrix.command != 'run tests'
        run: |
          sha256sum artifacts/native/controlplane
          echo "CONTROLPLANE_TEST_BINARY=$PWD/artifacts/native/controlplane" >>"$GITHUB_ENV"
      # The runner's AppArmor profiles attach by path, also in a privileged container, and would confine the tests'
      # rsyslogd and tcpdump. A job in a container has no step on the host, so this one unloads them through securityfs.
      - run: |
          grep -qs Y /sys/module/apparmor/parameters/enabled || exit 0
          security=$(mktemp -d)
          mount -t securityfs securityfs "$security"
          profiles=$(sed -E '\,//,d; s/ \([a-z]+\)$//' "$security/apparmor/profiles")
          while read -r profile; do
            [ -z "$profile" ] || echo -n "$profile" >"$security/apparmor/.remove" || echo "::warning::$profile stays loaded"
          done <<<"$profiles"
          umount "$security"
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
