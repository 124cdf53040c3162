# Builds the disk, the kernel and the SSH key of a DebianGuest. As root.
# usage: debian-guest.sh DIRECTORY
debian=$(dirname "$0")/../../../.ci/debian
mirror=$("$debian" mirror)
security=$("$debian" mirror security)
cd "$1"
mmdebstrap --quiet --variant=minbase \
  --include=linux-image-cloud-amd64,systemd,systemd-sysv,systemd-resolved,udev,dbus,kmod,openssh-server \
  --include=ufw,nftables,iproute2,procps,curl,dnsmasq-base,wireguard-tools bookworm root \
  "deb $mirror bookworm main" "deb $mirror bookworm-updates main" "deb $security bookworm-security main"

echo guest > root/etc/hostname
echo '/dev/vda / ext4 defaults 0 1' > root/etc/fstab
mkdir -p root/root/.ssh root/var/log/journal
ssh-keygen -q -t ed25519 -N '' -C guest -f key
cp key.pub root/root/.ssh/authorized_keys

# The first link leads nowhere. The second has the default route, and dnsmasq stands in for the provider's DNS server.
printf '[Match]\nName=eth0\n[Network]\nAddress=192.168.50.2/24\n' > root/etc/systemd/network/private.network
printf '[Match]\nName=eth1\n[Network]\nAddress=10.0.2.15/24\nGateway=10.0.2.2\nDNS=192.168.50.2\n' \
  > root/etc/systemd/network/uplink.network
# The third exists only beside other hosts.
printf '[Match]\nName=eth2\n[Network]\nAddress=10.0.0.9/24\n' > root/etc/systemd/network/hosts.network
ln -sf /run/systemd/resolve/stub-resolv.conf root/etc/resolv.conf
cat > root/etc/systemd/system/upstream-dns.service <<END
[Service]
ExecStart=/usr/sbin/dnsmasq --keep-in-foreground --no-resolv --bind-dynamic --listen-address=192.168.50.2 \
  --local=/#/ --host-record=api.shop.example,192.0.2.7
[Install]
WantedBy=multi-user.target
END
chroot root systemctl --quiet enable systemd-networkd systemd-resolved upstream-dns

cp root/boot/vmlinuz-* kernel
cp root/boot/initrd.img-* initrd
mkfs.ext4 -q -d root disk 8G
rm -rf root
