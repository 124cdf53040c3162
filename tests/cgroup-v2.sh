#!/usr/bin/env bash
# Boots Debian's kernel with systemd in qemu, runs the published binary there as a service, and checks that a container
# gets its files, its network and its limits from cgroup v2. The guest is made of Debian's packages, for either
# architecture. It also checks a borrower's idle class and eviction. Takes a few minutes.
# CONTROLPLANE_TEST_BINARY, an absolute path, skips the publishing.
# usage, as root on Debian with qemu-system-x86 or qemu-system-arm, kmod and cpio: tests/cgroup-v2.sh [amd64|arm64]
set -euo pipefail
processor=${1:-amd64}
case $processor in
  amd64) runtime=linux-x64 console=ttyS0 qemu=(qemu-system-x86_64 -cpu Nehalem) ;;
  arm64) runtime=linux-arm64 console=ttyAMA0 qemu=(qemu-system-aarch64 -machine virt -cpu cortex-a72) ;;
  *) echo "the processor is \"$processor\"; it can be amd64 or arm64" >&2; exit 2 ;;
esac
project=$(realpath "$(dirname "$0")/../src/ControlPlane")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
mkdir -p lists/partial cache/archives/partial start/{bin,guest,new} image/bin

# Use separate apt lists and packages, so that the host's are unchanged.
touch status
apt=(-qq -o "Dir::State::Lists=$scratch/lists" -o "Dir::Cache=$scratch/cache" -o "Dir::State::status=$scratch/status"
  -o "APT::Architecture=$processor" -o "APT::Architectures=$processor" -o APT::Sandbox::User=root)
apt-get "${apt[@]}" update
apt-get "${apt[@]}" install --yes --download-only --no-install-recommends \
  base-files busybox-static kmod libssl3 libstdc++6 systemd zlib1g
for package in cache/archives/*.deb; do dpkg-deb -x "$package" start/guest; done
apt-get "${apt[@]}" download \
  "$(apt-cache "${apt[@]}" depends "linux-image-$processor" | awk '/Depends:/ && !seen++ { print $2 }')"
dpkg-deb -x linux-image-*.deb kernel
version=$(ls kernel/lib/modules)
(cd kernel && cp -r --parents -t ../start/guest lib/modules/*/modules.* \
  lib/modules/*/kernel/{crypto,lib,net,fs/overlayfs,drivers/net/veth.ko,drivers/net/vxlan})
depmod --basedir start/guest "$version"
cp start/guest/bin/busybox start/bin/ && cp start/guest/bin/busybox image/bin/

if [ -n "${CONTROLPLANE_TEST_BINARY:-}" ]; then
  install -D "$CONTROLPLANE_TEST_BINARY" start/guest/opt/controlplane
  qemu+=(-cpu max) # The native binary needs AVX2.
else
  (cd "$project" && dotnet publish -r "$runtime" -v quiet -p:RunAnalyzers=false \
    --artifacts-path "$scratch/build" -o "$scratch/start/guest/opt")
fi

# An archive as `docker save` writes it.
for name in sh cat grep nslookup sleep unshare httpd wget; do ln -s busybox "image/bin/$name"; done
tar -C image -cf layer.tar bin
layer=$(sha256sum layer.tar | cut -d ' ' -f 1)
echo '{"os":"linux","architecture":"'"$processor"'","config":{"Entrypoint":["/bin/sh","-c"]},
  "rootfs":{"type":"layers","diff_ids":["sha256:'"$layer"'"]}}' > config.json
echo '[{"Config":"config.json","RepoTags":["shell:1"],"Layers":["layer.tar"]}]' > manifest.json
tar -cf start/guest/opt/image.tar manifest.json config.json layer.tar

# The Service routes to the pod only after its probe has run in the container.
cat > start/guest/opt/pod.yaml <<'END'
apiVersion: v1
kind: ConfigMap
metadata: {name: site}
data: {index.html: "answered by the service\n"}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {clusterIP: 10.96.0.99, selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: v1
kind: Pod
metadata: {name: limited, labels: {app: web}}
spec:
  restartPolicy: Never
  volumes: [{name: site, configMap: {name: site}}]
  containers:
  - name: c
    image: shell:1
    args:
    - |
      httpd -h /site
      until wget -qO- 10.96.0.99; do sleep 2; done
      nslookup web.default.svc.cluster.local
      unshare -U sh -c : || echo "no user namespace"
      cd /sys/fs/cgroup; grep . memory.max cpu.max pids.max
      x=x; while :; do x=$x$x; done
    readinessProbe: {exec: {command: [cat, /site/index.html]}, periodSeconds: 2, timeoutSeconds: 30}
    resources: {limits: {memory: 20Mi, cpu: 500m}}
    volumeMounts: [{name: site, mountPath: /site}]
END
cat > start/guest/opt/owner.yaml <<'END'
apiVersion: controlplane.dev/v1
kind: Queue
metadata: {name: batch}
spec: {tier: preemptible}
---
{apiVersion: v1, kind: Namespace, metadata: {name: batch, labels: {controlplane.dev/queue: batch}}}
---
apiVersion: v1
kind: Pod
metadata: {name: owner}
spec: {containers: [{name: c, image: "shell:1", args: [sleep 1000], resources: {requests: {cpu: 1800m}}}]}
---
apiVersion: v1
kind: Pod
metadata: {name: borrower, namespace: batch}
spec:
  containers:
  - name: borrower
    image: shell:1
    args: ['echo "borrower score: $(cat /proc/self/oom_score_adj)"; sleep 1000']
    resources: {requests: {cpu: 500m}}
END
cat > start/guest/opt/check <<'END'
export HOME=/run
cd /run
ip link set lo up
/opt/controlplane image load --data data/agent /opt/image.tar
/opt/controlplane dev --data data --usage-interval 1s --apply /opt/pod.yaml &
for try in $(seq 100); do grep -qs '"isOver":true' data/agent/pods/*/state.json && break; sleep 2; done
[ "$try" -lt 100 ] || /opt/controlplane describe pod limited --kubeconfig data/kubeconfig
cat data/agent/pods/*/logs/c/0.log
grep -o '"reason":"[A-Za-z]*"' data/agent/pods/*/state.json
echo "groups left: $(find /sys/fs/cgroup/controlplane -mindepth 1 -type d | wc -l)"

/opt/controlplane apply -f /opt/owner.yaml --kubeconfig data/kubeconfig
for try in $(seq 60); do grep -hs score data/agent/pods/*/logs/borrower/0.log && break; sleep 2; done
grep -H . /sys/fs/cgroup/controlplane-revocable/cpu.idle /sys/fs/cgroup/controlplane-revocable/cgroup.events

# Leave 200 MiB, which is below the borrowers' threshold and above that of regular pods.
mkdir ballast && mount -t tmpfs -o size=100% ballast ballast
fallocate -l "$(awk '/MemAvailable/ { print int($2 / 1024) - 200 }' /proc/meminfo)M" ballast/file
for try in $(seq 30); do grep -ho 'capacity was revoked[^"]*' data/agent/pods/*/state.json && break; sleep 1; done
/opt/controlplane get pod owner --kubeconfig data/kubeconfig
END
cat > start/guest/etc/systemd/system/check.service <<'END'
[Unit]
DefaultDependencies=no
SuccessAction=poweroff-immediate
FailureAction=poweroff-immediate
[Service]
ExecStart=/bin/sh -e /opt/check
StandardOutput=tty
KillSignal=SIGKILL
END

# Containers need pivot_root, which does not work on the initramfs.
cat > start/init <<'END'
#!/bin/busybox sh
/bin/busybox --install /bin
/bin/mount -t tmpfs -o mode=755 memory /new && /bin/cp -a /guest/* /new/
/bin/chroot /new /bin/busybox --install -s /bin
exec /bin/switch_root /new /lib/systemd/systemd --unit=check.service
END
chmod +x start/init
(cd start && find . | cpio --quiet -o -H newc) > start.cpio

timeout --foreground 600 "${qemu[@]}" -smp 2 -m 4G -nographic -no-reboot -nic none -kernel kernel/boot/vmlinuz-* \
  -initrd start.cpio -append "console=$console quiet panic=-1 hostname=guest" < /dev/null | tee console

for wanted in 'answered by the service' 'Address: 10.96.0.99' 'no user namespace' 'memory.max:20971520' \
  'cpu.max:50000 100000' 'pids.max:[0-9]' '"reason":"OOMKilled"' 'groups left: 0' 'borrower score: 1000' \
  'cpu.idle:1' 'populated 1' 'was revoked: the node was low on memory' 'owner *1/1 *Running *0'; do
  grep -aq "$wanted" console || { echo "the guest did not say: $wanted"; exit 1; }
done
echo "containers work on $processor, and limits hold in cgroup v2"
