# The init process of a MachinePool host: sets the host up and keeps its agent running.
# usage: machine.sh KIND FOLDER REGISTRY AGENT...
kind=$1 folder=$PWD/$2 registry=$3
shift 3
mkdir -p "$folder"
runtime=auto

# Restarts a process when it is killed. Its PID is stored in NAME.pid.
keep() {
  name=$1; shift
  while :; do "$@" & echo $! > "$folder/$name.pid"; wait $! || [ $? = 137 ]; done
}

# Runs a command for which socket(AF_NETLINK, _, NETLINK_NETFILTER) fails with EPROTONOSUPPORT, as on a kernel without it.
without_nf_tables='
import ctypes, os, struct, sys
load, unless, answer = 0x20, 0x15, 0x06
steps = [(load, 0, 0), (unless, 5, 41), (load, 0, 16), (unless, 3, 16), (load, 0, 32), (unless, 1, 12),
         (answer, 0, 0x50000 + 93), (answer, 0, 0x7fff0000)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", step, 0, skip, value) for step, skip, value in steps))
assert ctypes.CDLL(None).prctl(22, 2, struct.pack("HP", len(steps), ctypes.addressof(code))) == 0
os.execv(sys.argv[1], sys.argv[1:])'

case $kind in
gpus*) set -- "$@" --kubelet-dir "$folder/kubelet" ;;
few-results*) set -- "$@" --job-results-size 8Mi --kubelet-dir "$folder/kubelet" ;;
esac

case $kind in
usual) ;;
small-disk) mount -t tmpfs -o size=1g small "$folder" ;;
nvidia)
  # Its own /dev, with the nodes that the driver creates at a boot. MockDriver has built the other files.
  mkdir -p "$folder.dev"
  mount -t tmpfs -o mode=755 own "$folder.dev"
  cp -ax /dev/. "$folder.dev"
  rm -rf "$folder.dev"/nvidia*
  for kept in pts shm; do mount --rbind /dev/$kept "$folder.dev/$kept"; done
  for node in ctl 0 1 2 3; do mknod -m 666 "$folder.dev/nvidia$node" c 1 5; done
  mount --rbind "$folder.dev" /dev
  export LD_LIBRARY_PATH=$PWD/driver/installed PATH=$PWD/driver/installed:$PATH ;;
long-history) set -- "$@" --log-retention-size 8Gi ;;
standard-paths)
  for own in /run /var/lib /var/log; do mount -t tmpfs own $own; done
  unset CONTROLPLANE_KUBELET_DIR ;;
firewall | installed)
  # The policies of Docker and ufw, and the one port that docs/guides/networking.md asks to open.
  iptables-nft -P FORWARD DROP
  iptables-nft -P INPUT DROP
  for open in '-i lo' '-m conntrack --ctstate RELATED,ESTABLISHED' '-p udp --dport 4789'; do
    iptables-nft -A INPUT $open -j ACCEPT
  done ;;
poor)
  mkdir "$folder.lower" "$folder.upper" "$folder.work"
  mount -t overlay -o "lowerdir=$folder.lower,upperdir=$folder.upper,workdir=$folder.work" poor "$folder"
  set -- /usr/bin/python3 -c "$without_nf_tables" "$@" ;;
without-networks) set -- setpriv --bounding-set -net_admin "$@" ;;
without-root)
  # It may still use the files of the test.
  set -- setpriv --reuid 65534 --inh-caps +dac_override --ambient-caps +dac_override "$@" ;;
without-containerd) runtime=oci:$folder/none.sock ;;
containerd | gpus-containerd | few-results-containerd)
  runtime=oci
  for own in /run /var/lib /etc/containerd; do mount -t tmpfs own $own; done
  cp "$(dirname "$0")"/../containerd/* /etc/containerd/
  cat >> /etc/containerd/config.toml <<END
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "tools"
  restrict_oom_score_adj = true
  disable_apparmor = true
[plugins."io.containerd.grpc.v1.cri".registry.mirrors."docker.io"]
  endpoint = ["http://$registry"]
END
  keep containerd env NO_PROXY='*' containerd --root "$folder.containerd" 2>&1 | grep --line-buffered level=fatal & ;;
esac

if [ $kind = installed ]; then
  # Its own units and cgroup tree, and a systemctl that logs its calls and stops the agent.
  for own in /run /var/lib /etc/systemd/system; do mount -t tmpfs own $own; done
  for root in /sys/fs/cgroup /sys/fs/cgroup/*; do
    [ -f $root/cgroup.procs ] && [ ! -L $root ] || continue
    mount --bind "$(mktemp -d $root/host-XXXXXX | tee -a "$folder.cgroups")" $root
  done
  mkdir -p /run/systemd/system /run/bin
  "$@" --runtime auto --registries "docker.io=http://$registry" &
  printf '#!/bin/sh\necho "$*" >> /run/calls; kill %s 2>&-; flock "%s" true\n' $! "$folder/lock" > /run/bin/systemctl
  chmod +x /run/bin/systemctl
  tail -f /dev/null
fi
keep agent "$@" --runtime "$runtime" --registries "docker.io=http://$registry"
