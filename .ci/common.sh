# What .ci/run, .ci/long and .ci/stress share. Source it in the root of the checkout.
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 DOTNET_SKIP_FIRST_TIME_EXPERIENCE=1

# Where .ci/install puts the programs that are not Debian's. Several checkouts can share one directory.
tools=$(realpath -m "${CONTROLPLANE_TEST_TOOLS:-artifacts/tools}")

usage() { echo "error: $*" >&2; exit 2; }

commit_of() { # REV
  git rev-parse --quiet --verify --end-of-options "$1^{commit}" ||
    usage "--changed: \"$1\" is not a commit; name one, such as main"
}

# Prints the files that differ from the commit, including untracked ones, and both names of a renamed one.
changed_files() { # COMMIT PATH...
  git -c core.quotePath=false diff --name-only --no-renames "$1" -- "${@:2}"
  git -c core.quotePath=false ls-files --others --exclude-standard -- "${@:2}"
}

install_tools() { .ci/install "$tools"; }

use_tools() {
  export KUBE_BIN=${KUBE_BIN:-$tools/kubernetes/bin} PATH=$tools/kubectl:$PATH:$tools/linters/bin
  export PATH=$PATH:$tools/oauth2-proxy/bin
  export CONTROLPLANE_TEST_PACKAGES=$tools/nuget CONTROLPLANE_TEST_PATRONI=$tools/patroni
}

# Puts `weed`, an S3 server, on the PATH.
use_seaweedfs() {
  export PATH=$PATH:$tools/seaweedfs/bin
  command -v weed >/dev/null || micromamba create -qy -p "$tools/seaweedfs" -c conda-forge seaweedfs
}

# Puts containerd 2 on the PATH. Debian 12 has 1.6, so this unpacks a later release's package.
use_containerd2() {
  export PATH=$tools/containerd2/usr/bin:$PATH
  [ -d "$tools/containerd2" ] || .ci/debian unpack forky containerd "$tools/containerd2"
}

native_inputs_hash() {
  {
    dotnet --version
    find src samples manifests Directory.* global.json .ci/publish-native \
      \( -name bin -o -name obj -o -name node_modules \) -prune -o -type f -print0 | LC_ALL=C sort -z | xargs -0 sha256sum
  } | sha256sum
}

# Sets CONTROLPLANE_TEST_BINARY unless it is set. The binary is published again only if one of its inputs has changed.
use_native() { # [WRAPPER OF THE COMPILER...]
  [ -z "${CONTROLPLANE_TEST_BINARY:-}" ] || return 0
  local directory=$PWD/artifacts/native hash
  hash=$(native_inputs_hash)
  if [ -x "$directory/controlplane" ] && [ "$(cat "$directory/inputs.sha256" 2>/dev/null)" = "$hash" ]; then
    echo "the native binary is up to date"
  else
    rm -rf "$directory"
    "$@" .ci/publish-native "$directory" || return
    .ci/notices src/ControlPlane/obj/project.assets.json >/dev/null || return
    # Publishing has restored the projects for one runtime.
    dotnet restore -v quiet || return
    echo "$hash" >"$directory/inputs.sha256"
  fi
  export CONTROLPLANE_TEST_BINARY=$directory/controlplane
}

# Sets RELEASE_BINARY_<COMMIT> unless it is set. Each release is built from git once, and kept with the tools.
use_release() { # COMMIT
  local variable=RELEASE_BINARY_$1 directory=$tools/releases/$1
  [ -z "${!variable:-}" ] || return 0
  mkdir -p "$tools/releases"
  (
    flock 9
    [ ! -d "$directory" ] || exit 0
    # Outside the checkout, whose MSBuild files would apply.
    source=$(mktemp -d)
    trap 'rm -rf "$source"' EXIT
    rm -rf "$directory.new"
    runtime=linux-$(uname -m | sed 's/x86_64/x64/; s/aarch64/arm64/')
    # This SDK builds its portable binary. That has the runtime which it was released for, and which the host may lack.
    # Tests use the clients before 0.7 to create old databases. A server would reject the label of their lock.
    git archive "$1" | tar -x -C "$source" --exclude global.json &&
      { [ "$1" = a4004e55 ] || grep -rl /release-lock "$source/src" | xargs sed -i 's|/release-lock|/test-lock|'; } &&
      dotnet publish "$source/src/ControlPlane" -v quiet -o "$directory.new" -r "$runtime" --self-contained \
        -p:PublishReadyToRun=false -p:RunAnalyzers=false -p:LangVersion=14 -p:TreatWarningsAsErrors=false 9>&- &&
      mv "$directory.new" "$directory"
  ) 9>"$directory.lock" || return
  export "$variable=$directory/controlplane"
}
