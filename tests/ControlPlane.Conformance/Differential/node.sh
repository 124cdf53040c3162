# The init process of a NodePair node, in new mount, network, PID, IPC and UTS namespaces. The node can write only to
# the working directory and to its own cgroups, and reach only its API server.
# usage: node.sh kubelet|agent BINARY KUBECONFIG PORT
kind=$1 binary=$2 kubeconfig=$3 port=$4

if [ ! -e cgroups ]; then
  while IFS=: read -r _ names path; do
    root=/sys/fs/cgroup/${names#name=}
    [ -f $root/cgroup.procs ] || root=/sys/fs/cgroup/unified
    own=$(mktemp -d "$root$path/node-XXXXXX")
    echo "$own" >> cgroups
    [ "$names" != cpuset ] || for file in cpuset.cpus cpuset.mems; do cat "$own/../$file" > "$own/$file"; done
    echo 0 > "$own/cgroup.procs"
    mkdir -p cgroup; mount -n --bind "$own" cgroup; umount -n $root; mount -n --move cgroup $root
  done <<END
$(cat /proc/self/cgroup)
END
  exec unshare --cgroup sh -e "$0" "$@"
fi

mount -n --bind "$PWD" "$PWD"
cd "$PWD"
for own in /run /var/log /sys/block /dev; do mount -n -t tmpfs -o mode=755 own $own; done
for device in null:3 zero:5 full:7 random:8 urandom:9; do mknod -m 666 /dev/${device%:*} c 1 ${device#*:}; done
mkfifo /dev/kmsg
mkdir lib /dev/shm /dev/pts /run/bin /run/out
mount --bind lib /var/lib
mount --bind out /run/out

# The kubelet insists on these values. It reads them from ordinary files, and the kernel's stay as they are.
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp -p /run)
  echo ${setting#*=} > $file
  mount --bind $file /proc/sys/${setting%=*}
done
for outside in /proc/sys /sys/fs/cgroup /sys /; do
  [ -f $outside/cgroup.procs ] || mount -o remount,bind,ro $outside
done

export TMPDIR=/run HOME=/run PATH=/run/bin:$PATH NO_PROXY='*'
ip link set lo up
ip link add eth0 up type veth peer name unplugged
ip address add 198.19.0.1/32 dev eth0
socat TCP-LISTEN:$port,bind=127.0.0.1,fork UNIX-CONNECT:api.sock &

if [ $kind = agent ]; then
  "$binary" image load --data /var/lib/agent ../image.tar
  exec "$binary" agent --name node --node-ip 198.19.0.1 --data /var/lib/agent --kubeconfig "$kubeconfig" \
    --runtime images --kubelet-dir /var/lib/kubelet --usage-interval 1s
fi

# The kubelet holds a block volume open with a loop device, which would be the host's.
cat > /run/bin/losetup <<'END'
#!/bin/sh
case $1 in
-f) mkdir -p /sys/block/loop$$/loop; echo "$2" > /sys/block/loop$$/loop/backing_file ;;
-d) rm -r "/sys/block/${2##*/}" ;;
esac
END
chmod +x /run/bin/losetup

cat > containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/host:1"
  restrict_oom_score_adj = true
  disable_apparmor = true
  cni.conf_dir = "/run/cni"
END
cat > kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
protectKernelDefaults: true
cgroupsPerQOS: false
enforceNodeAllocatable: []
oomScoreAdj: $(cat /proc/self/oom_score_adj)
failSwapOn: false
makeIPTablesUtilChains: false
evictionHard: {memory.available: 1Mi}
imageGCHighThresholdPercent: 100
volumePluginDir: /run/flexvolume
syncFrequency: 3s
volumeStatsAggPeriod: 3s
nodeStatusUpdateFrequency: 2s
END
containerd --config containerd.toml --log-level warn &
until [ -S /run/containerd/containerd.sock ]; do sleep 0.1; done
ctr --namespace k8s.io images import ../image.tar
exec 3<> /dev/kmsg
"$binary" --config kubelet.yaml --kubeconfig "$kubeconfig" --hostname-override node --node-ip 198.19.0.1
