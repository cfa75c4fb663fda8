#!/bin/busybox sh
# The first process of a guest (guest.py). The kernel's command line sets $address and $debian.
set -e
/bin/busybox --install -s /bin
export PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin HOME=/root
for module in /modules/*; do
  # A driver for an instruction that the emulated CPU lacks refuses to load.
  insmod "$module" || true
done
mkdir -p /dev /proc /sys /tmp /mnt /debian
mount -t devtmpfs dev /dev
ip link set lo up
ip link set eth0 up
ip address add "$address/24" dev eth0

# Every connection to this port gets a shell.
serve='busybox nc -ll -p 2323 -e /bin/sh'
if [ -z "$debian" ]; then
  mount -t proc proc /proc
  mount -t sysfs sys /sys
  $serve &
  while true; do wait; sleep 1; done
fi

mount -t ext4 /dev/vda /debian
mount --move /dev /debian/dev
exec switch_root /debian /bin/sh -ec "
  mount -t proc proc /proc
  mount -t sysfs sys /sys
  mount -t cgroup2 cgroup /sys/fs/cgroup
  mount -t tmpfs run /run
  mount --mkdir -t tmpfs shm /dev/shm
  mount --mkdir -t devpts pts /dev/pts
  mount --make-rshared /
  hostname guest
  echo 127.0.0.1 localhost guest > /etc/hosts
  : > /etc/resolv.conf
  $serve &
  exec catatonit -P"
