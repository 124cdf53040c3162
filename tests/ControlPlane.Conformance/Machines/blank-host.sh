# The init process of a host on which nothing is installed. It has new network, mount, PID and UTS namespaces.
# usage: blank-host.sh NAME BINARY
hostname "$1"
for own in /run /var/lib /var/log /etc/systemd/system /etc/default /usr/local/bin; do mount -t tmpfs own $own; done
for root in /sys/fs/cgroup /sys/fs/cgroup/*; do
  [ -f $root/cgroup.procs ] && [ ! -L $root ] || continue
  mount --bind "$(mktemp -d $root/host-XXXXXX | tee -a "$1.cgroups")" $root
done
ip link set lo up

# A local link that precedes the uplink, and whose address a node must not take.
ip link add name local0 up type veth peer name local1
ip link set local1 up
ip address add 192.168.77.1/24 dev local0
mkdir -p /run/systemd/system /run/bin /run/home
ln -s "$2" /run/bin/controlplane

# Runs the units' ExecStart, and logs its calls. If /run/interrupt exists, a restart kills the caller instead. If
# /run/shutdown exists, the host appears to be shutting down.
cat > /run/bin/systemctl <<'END'
#!/bin/sh
echo "$*" >> /run/calls
for unit; do :; done
is_active() { ! flock -n "/run/$unit.lock" true; }
stop() { if is_active; then kill "$(cat "/run/$unit.pid")"; flock "/run/$unit.lock" true; fi; }
start() {
  is_active && return
  command=$(sed -n 's/^ExecStart=//p' "/etc/systemd/system/$unit")
  cd "$(sed -n 's/^WorkingDirectory=//p' "/etc/systemd/system/$unit")" || exit 1
  settings=$(sed -n 's/^EnvironmentFile=-//p' "/etc/systemd/system/$unit")
  [ ! -f "$settings" ] || { set -a; . "$settings"; set +a; }
  exec 9> "/run/$unit.lock"
  flock 9
  setsid sh -c "$command 9>&- & echo \$! > /run/$unit.pid; wait" < /dev/null >> "/var/log/$unit.log" 2>&1 &
}
case $1 in
start) start ;;
restart) if [ -e /run/interrupt ]; then rm /run/interrupt; kill -KILL $PPID; else stop; start; fi ;;
stop) stop ;;
disable) [ "$2" != --now ] || stop ;;
list-jobs) [ ! -e /run/shutdown ] || echo '412 shutdown.target start waiting' ;;
esac
END
chmod +x /run/bin/systemctl
echo booted

# As init, the shell reaps orphans while it waits.
sleep infinity & wait
