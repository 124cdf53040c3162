# What the scripts that write and read a recording share. Source it with `binary` set, in the work directory.
layers=${CONTROLPLANE_TEST_PATRONI:?name the directory that .ci/patroni-image has written}

retry() { local end=$((SECONDS + ${CONTROLPLANE_TEST_TIMEOUT_SECONDS:-240})); until "$@" >/dev/null 2>&1; do [ $SECONDS -lt $end ] || { "$@"; return; }; sleep 0.5; done; }
digest() { echo "sha256:$(sha256sum <"$1" | cut -d' ' -f1)"; }

pack() { # NAME:TAG DIRECTORY LAYER...   Writes NAME.tar in the format of `docker save`.
  local digests=() layer
  for layer in "${@:3}"; do digests+=("$(digest "$2/$layer")"); done
  jq -n '{os: "linux", architecture: "amd64", config: {Env: ["PATH=/usr/sbin:/usr/bin:/bin"]},
    rootfs: {type: "layers", diff_ids: $ARGS.positional}}' --args "${digests[@]}" >config.json
  jq -n --arg tag "$1" '[{Config: "config.json", RepoTags: [$tag], Layers: $ARGS.positional}]' --args "${@:3}" \
    >manifest.json
  tar -cf "${1%:*}.tar" manifest.json config.json -C "$2" "${@:3}"
}

agents=()
start_agent() { # NODE   Each has its own processes and mounts, so that power_off ends its pods too.
  unshare --pid --fork --kill-child --mount-proc sh -c '"$@" & wait' sh "$binary" agent --kubeconfig "$KUBECONFIG" \
    --name "$1" --data "$1" --runtime images --kubelet-dir kubelet --log-dir none >"$1.log" 2>&1 &
  agents+=($!)
  retry grep '^Ready: ' "$1.log"
}

power_off() {
  kill -KILL "${agents[@]}"
  wait "${agents[@]}" 2>/dev/null || true
}

# Starts the node that has the volumes.
# The databases' images are too large to record, so they are built again from Debian's packages.
start_store_node() {
  local programs
  programs=$(command -v redis-server redis-cli redis-check-rdb redis-check-aof)
  { echo "$programs"; ldd $programs | grep -o '/[^ :]* ' | tr -d ' '; } | sort -u >redis.files
  # Redis runs on the libraries of this host, and its scripts on those of the PostgreSQL layer.
  mkdir -p redis/opt/redis redis/usr/bin
  xargs cp -Lt redis/opt/redis <redis.files
  for program in $programs; do
    printf '#!/bin/sh\nexec /opt/redis/ld-linux* --library-path /opt/redis /opt/redis/%s "$@"\n' "${program##*/}" \
      >"redis/usr/bin/${program##*/}"
  done
  chmod -R a+rx redis
  tar -cf redis.layer -C redis opt usr
  ln -s "$layers/postgres.tar" postgres.layer
  TAR_OPTIONS=--dereference pack postgres:17 . postgres.layer
  TAR_OPTIONS=--dereference pack redis:7 . postgres.layer redis.layer
  for image in postgres redis; do "$binary" image load --data store-1 $image.tar; done
  rm postgres.tar redis.tar
  start_agent store-1
}

app() { "$binary" app "$@" -n shop; }
sql() { "$binary" app db shell postgres -n shop -a shop -- -qAtc "$1"; }
redis() { "$binary" app db shell redis -n shop -a shop -- "$@"; }
