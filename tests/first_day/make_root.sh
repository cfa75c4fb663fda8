#!/usr/bin/env bash
# Usage: make_root.sh DIRECTORY. Makes DIRECTORY/root an empty Debian machine with an administrator.
# The machines have no route out, so apt's cache gets what the pages and the package in DIRECTORY need.
set -euo pipefail
root=$1/root

if [ ! -d "$root" ]; then
  rm -rf "$root.new"
  unshare --mount debootstrap --variant=minbase \
    --include=systemd,systemd-sysv,sudo,openssh-server,openssh-client,iproute2,adduser \
    bookworm "$root.new" ${DEBIAN_MIRROR:-}
  mv "$root.new" "$root"
fi
cp -L /etc/hosts /etc/resolv.conf "$root/etc"
rm -f "$root"/opt/metastore_*.deb
cp "$(ls -t "$1"/metastore_*.deb | head -n 1)" "$root/opt"
chroot "$root" sh -e <<'END'
if ! id admin >/dev/null 2>&1; then
  echo 'APT::Install-Recommends "false";' >/etc/apt/apt.conf.d/no-recommends
  echo force-unsafe-io >/etc/dpkg/dpkg.cfg.d/unsafe-io
  echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin
  useradd --create-home --password '*' admin
  runuser -u admin -- sh -ec 'cd /home/admin
    mkdir -m 700 .ssh
    ssh-keygen -q -t ed25519 -N "" -f .ssh/id_ed25519
    cp .ssh/id_ed25519.pub .ssh/authorized_keys
    echo "host1 $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >.ssh/known_hosts'
  apt-get -qq update </dev/null
fi
rm -f /home/admin/metastore_*.deb
mv /opt/metastore_*.deb /home/admin
apt-get -qq install --download-only /home/admin/metastore_*.deb prometheus curl redis-tools </dev/null
END
