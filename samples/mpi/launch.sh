#!/bin/sh
# Runs its arguments as an MPICH program in the tasks of `controlplane job run --nodes N`, without ssh.
# RANKS_PER_NODE defaults to 1. Task 0 prints the output of all ranks, and returns mpiexec's exit code.
set -eu
per_node=${RANKS_PER_NODE:-1}

# mpiexec listens on the first free port of the range.
export MPIEXEC_PORT_RANGE="$MASTER_PORT:$((MASTER_PORT + 99))"

# The manual launcher prints the command of each node's proxy. Every task starts it, to learn its own.
work=$(mktemp -d)
mkfifo "$work/output"
mpiexec -launcher manual -localhost "$MASTER_ADDR" -hosts "$(seq -s , "$NNODES")" -genvnone \
  -ppn "$per_node" -n $((NNODES * per_node)) "$@" >"$work/output" &
launcher=$!
exec 3<"$work/output"
proxy=
while read -r word command <&3 && [ "$word" != HYDRA_LAUNCH_END ]; do
  case $command in *" --proxy-id $NODE_RANK") proxy=$command ;; esac
done
[ -n "$proxy" ] || { echo "mpiexec printed no command for task $NODE_RANK; it must be MPICH's" >&2; exit 1; }

if [ "$NODE_RANK" = 0 ]; then
  $proxy &
  cat <&3
  wait $launcher
  exit
fi

kill -KILL $launcher
wait $launcher 2>/dev/null || true

# A proxy exits at once if task 0 is not listening yet.
until $proxy 2>"$work/errors"; do
  grep -q 'unable to connect to server' "$work/errors" || { cat "$work/errors" >&2; exit 1; }
  sleep 1
done
