#!/bin/sh
# site.sh DEBIAN CHECKOUT NODE HOST...
# Process 1 of a site's namespaces. It gives each host a disk, and becomes the operator's machine, whose home is ./home.
# Everything ends when its standard input does.
set -eu
umask 022
debian=$1 checkout=$2 node=$3
shift 3
scripts=$(dirname "$0")
package=usr/local/lib/node_modules/mq-raft

overlay() { # NAME LOWER MOUNT-POINT
  mkdir -p "layers/$1/upper" "layers/$1/work" "$3"
  mount -t overlay overlay -o "lowerdir=$2,upperdir=layers/$1/upper,workdir=layers/$1/work" "$3"
}

# What all machines have in common: mq-raft where npm puts it, and ssh for root and for a user with sudo.
overlay common "$debian" common
mkdir -p "common/$package" common/etc/systemd/system.conf.d
install "$node" common/usr/local/bin/node
ln -s "/$package/dist/src/bin/mq-raft.js" common/usr/local/bin/mq-raft
ln -s "/$package/dist/src/bin/broker.js" common/usr/local/bin/mq-raft-broker
ln -s "/$package/dist/src/bin/namesrv.js" common/usr/local/bin/mq-raft-namesrv
# Segments of the default size would fill the test's disk.
printf '[Manager]\nDefaultEnvironment=MQ_RAFT_BROKER_SEGMENT_SIZE_BYTES=8388608\n' >common/etc/systemd/system.conf.d/test.conf
: >common/etc/resolv.conf
: >common/etc/machine-id
echo localhost >common/etc/hostname
echo '127.0.0.1 localhost' >common/etc/hosts
mount --bind /dev/null common/dev/null
chroot common sh -ec '
  useradd --create-home --shell /bin/bash ops
  echo "ops ALL=(ALL) NOPASSWD: ALL" >/etc/sudoers.d/ops
  ssh-keygen -q -t ed25519 -N "" -f /etc/ssh/operator
  echo "AuthorizedKeysFile /etc/ssh/operator.pub" >/etc/ssh/sshd_config.d/test.conf
  echo "10.0.0.* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/etc/ssh/ssh_known_hosts
  printf "User ops\nIdentityFile /etc/ssh/operator\nBatchMode yes\nConnectTimeout 5\nKexAlgorithms curve25519-sha256\n" >/etc/ssh/ssh_config.d/test.conf'
umount --recursive common

overlay operator "layers/common/upper:$debian" root
for host; do overlay "$host" "layers/common/upper:$debian" "root/machines/$host"; done
install "$scripts/ipmitool.sh" root/usr/local/bin/ipmitool
mount --rbind -o ro "$checkout" "root/$package"
mount --bind home root/root
mount -t proc proc root/proc
mount -t sysfs -o ro sysfs root/sys
mount -t cgroup2 cgroup2 root/sys/fs/cgroup
mount -t tmpfs tmpfs root/run
mount -t devpts -o newinstance,ptmxmode=666 devpts root/dev/pts
for device in null zero full random urandom tty; do mount --bind "/dev/$device" "root/dev/$device"; done
ln -sf pts/ptmx root/dev/ptmx

ip link set lo up
ip link add switch address 02:00:00:00:01:00 up type bridge
ip addr add 10.0.0.100/24 dev switch

cd root
pivot_root . mnt
cd /
umount --lazy /mnt
echo ready
cat >/dev/null
