# The init process of a VisitedHost. It has new network, mount, PID and cgroup namespaces.
# usage: host.sh BINARY NAME ADDRESS CLUSTER MEMORY-BYTES DIRECTORY
binary=$1 name=$2 address=$3 cluster=$4 memory=$5 directory=$6
echo waits for its cable; read -r plugged
ip link set lo up; ip link set eth0 up; ip address add "$address/24" dev eth0
ip route add default via "${address%.*}.254"
for own in /run /var/log /var/lib; do mount -t tmpfs own $own; done
unset CONTROLPLANE_RUNTIME CONTROLPLANE_KUBELET_DIR http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY

# The host's cgroup becomes the root. As under systemd, the daemons are in a group beside that of the pods.
if [ -f /sys/fs/cgroup/cgroup.controllers ]; then
  umount -l /sys/fs/cgroup; mount -t cgroup2 own /sys/fs/cgroup
  roots=/sys/fs/cgroup
else
  umount -l /sys/fs/cgroup; mount -t tmpfs own /sys/fs/cgroup
  for controllers in $(cut -d: -f2 /proc/self/cgroup | grep -wE 'cpu|cpuacct|memory|pids'); do
    mkdir "/sys/fs/cgroup/$controllers"; mount -t cgroup -o "$controllers" own "/sys/fs/cgroup/$controllers"
    roots="$roots /sys/fs/cgroup/$controllers"
    for one in $(echo "$controllers" | tr , ' '); do [ -e "/sys/fs/cgroup/$one" ] || ln -s "$controllers" "/sys/fs/cgroup/$one"; done
  done
fi
for root in $roots; do
  mkdir -p "$root/system.slice"
  echo $$ > "$root/system.slice/cgroup.procs"
done

# The agent asks only once /run/systemd/system exists, which therefore announces a shutdown.
mkdir /run/bin; PATH=/run/bin:$PATH
printf '#!/bin/sh\necho 1 shutdown.target start waiting\n' > /run/bin/systemctl; chmod +x /run/bin/systemctl

# The mirror of docker.io, which a test can serve on this socket.
socat TCP-LISTEN:5000,bind=127.0.0.1,fork "UNIX-CONNECT:$directory/../registry.sock" &

# Restarts a daemon unless /run/ROLE.stopped exists. Its PID is in /run/ROLE.pid.
keep() {
  while :; do
    while [ -e "/run/$1.stopped" ]; do sleep 0.2; done
    LD_PRELOAD=$directory/../faults.so NEMESIS_PAGE=$directory/faults "$binary" "$@" & echo $! > "/run/$1.pid"
    wait $! || sleep 1
  done
}

cd "$directory/disk"
keep server --name "$name" --data server --listen "$address:6443" --peer-listen "$address:7000" --initial-cluster "$cluster" &
keep agent --name "$name" --data agent --node-ip "$address" --server "https://$address:6443" --token-file server/join-token \
  --memory-capacity "$memory" --registries docker.io=http://127.0.0.1:5000 &
wait
