#!/usr/bin/env bash
# Boots Debian's kernel and NFS server in qemu, with two agents, and checks that their pods share an export through a
# ReadWriteMany claim and an inline volume, and that no mount is left. The guest has no network interface. A binary that
# is not native needs minutes to start there.
# usage, as root on Debian for x86-64 with qemu-system-x86, kmod and cpio: tests/nfs.sh BINARY
set -euo pipefail
binary=$(realpath "$1")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
mkdir -p cache/archives/partial start/{bin,guest/opt,new}

touch status
apt-get -qq -o "Dir::Cache=$scratch/cache" -o "Dir::State::status=$scratch/status" -o APT::Sandbox::User=root \
  install --yes --download-only --no-install-recommends \
  base-files busybox-static coreutils dash kmod libssl3 libstdc++6 mount netbase nfs-kernel-server util-linux zlib1g
for package in cache/archives/*.deb; do dpkg-deb -x "$package" start/guest; done
apt-get -qq -o APT::Sandbox::User=root download \
  "$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends:/ && !seen++ { print $2 }')"
dpkg-deb -x linux-image-*.deb kernel
(cd kernel && cp -r --parents -t ../start/guest lib/modules/*/modules.* lib/modules/*/kernel/{crypto,lib,net,fs})
depmod --basedir start/guest "$(ls kernel/lib/modules)"
cp start/guest/bin/busybox start/bin/
if [ -e "$binary.dll" ]; then
  cp -r "$(dirname "$binary")"/* "$(dirname "$(realpath "$(command -v dotnet)")")"/{host,shared} start/guest/opt
else
  cp "$binary" start/guest/opt/controlplane
fi

pod() {
  cat <<END
---
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  nodeSelector: {kubernetes.io/hostname: $2}
  restartPolicy: Never
  volumes: [{name: v, $3}]
  containers: [{name: c, image: none, command: [sh, -c, "$4"], volumeMounts: [{name: v, mountPath: /tmp/v}]}]
END
}
await() { echo "until grep -s . /tmp/v/$1; do sleep 3; done"; }
claim='persistentVolumeClaim: {claimName: shared}'
{
  cat <<'END'
apiVersion: v1
kind: PersistentVolume
metadata: {name: shared}
spec:
  accessModes: [ReadWriteMany]
  capacity: {storage: 1Gi}
  mountOptions: [nfsvers=4.1, nosharecache, actimeo=1]
  nfs: {server: 127.0.0.1, path: /shared}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: shared}
spec: {accessModes: [ReadWriteMany], storageClassName: "", resources: {requests: {storage: 1Gi}}}
END
  pod ping a "$claim" "echo written on a > /tmp/v/ping; $(await pong); grep ' /tmp/v ' /proc/mounts"
  pod pong b "$claim" "$(await ping); echo written on b > /tmp/v/pong"
  pod reader b 'nfs: {server: localhost, path: /shared, readOnly: true}' 'cat /tmp/v/old; ! touch /tmp/v/new'
  pod wrong b 'nfs: {server: 127.0.0.1, path: /missing}' true
} > start/guest/opt/pods.yaml

cat > start/guest/opt/check <<'END'
trap 'poweroff -f' EXIT
export PATH=/usr/sbin:/usr/bin:/sbin:/bin:/opt HOME=/run DOTNET_ROOT=/opt DOTNET_EnableWriteXorExecute=0
export DOTNET_TieredPGO=0
mount -t proc proc /proc; mount -t sysfs sys /sys; mount -t devtmpfs dev /dev
ip link set lo up
echo '127.0.0.1 localhost a' > /etc/hosts
mkdir -p /export /var/lib/nfs/v4recovery; mount -t tmpfs export /export; mkdir /export/shared
echo 'written by the server' > /export/shared/old
echo '/export 127.0.0.1(rw,fsid=0,no_root_squash,no_subtree_check)' > /etc/exports
touch /var/lib/nfs/etab /var/lib/nfs/rmtab
mount -t nfsd nfsd /proc/fs/nfsd; exportfs -a; rpc.mountd -N 3; rpc.nfsd -N 3 --grace-time 10 --lease-time 10

cd /run
controlplane dev --data a --runtime process --apply /opt/pods.yaml 2>&1 | tee a.log &
until grep -qs Ready: a.log; do kill -0 $!; sleep 3; done
controlplane agent --name b --data b --runtime process --kubeconfig a/kubeconfig 2>&1 | tee b.log &
for try in $(seq 60); do
  [ "$(cat a/agent/pods/*/state.json b/pods/*/state.json 2>&- | grep -o '"isOver":true' | wc -l)" = 3 ] &&
    ! grep -q kubernetes.io /proc/mounts && grep -q /missing b.log && break
  sleep 5
done
cat a/agent/pods/*/logs/c/0.log b/pods/*/logs/c/0.log
echo "mounts left: $(grep -c kubernetes.io /proc/mounts), files:" $(ls /export/shared)
END

# Mount propagation cannot be changed on the initramfs.
cat > start/init <<'END'
#!/bin/busybox sh
/bin/busybox --install /bin
/bin/mount -t tmpfs -o mode=755 memory /new && /bin/cp -a /guest/* /new/
/bin/chroot /new /bin/busybox --install -s /bin
exec /bin/switch_root /new /bin/dash -e /opt/check
END
chmod +x start/init
(cd start && find . | cpio --quiet -o -H newc) > start.cpio
timeout --foreground 900 qemu-system-x86_64 -cpu max -smp 2 -m 4G -nographic -no-reboot -nic none \
  -kernel kernel/boot/vmlinuz-* -initrd start.cpio -append "console=ttyS0 quiet panic=-1 hostname=a" < /dev/null |
  tee console

for wanted in 'written on a' 'written on b' 'written by the server' '/tmp/v nfs4 .*vers=4.1' 'Read-only file system' \
  'mount 127.0.0.1:/missing: ' 'mounts left: 0, files: old ping pong'; do
  grep -aq "$wanted" console || { echo "the guest did not print: $wanted"; exit 1; }
done
echo "pods on two nodes share an NFS export"
