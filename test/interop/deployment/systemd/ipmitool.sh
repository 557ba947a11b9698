#!/bin/sh
# ipmitool ... -H HOST-ipmi ... chassis power on|off
# The management controller of a site's machines. Power off ends the link and every process at once, but keeps the page cache.
set -eu
for word; do
  case $word in *-ipmi) host=${word%-ipmi} ;; esac
done
number=${host##*.}
lock=/run/$host.lock
cgroup=/sys/fs/cgroup/$host
package=/usr/local/lib/node_modules/mq-raft
REBOOT=133

# Each boot has a new network namespace, so no connection or firewall rule outlives it.
boot() {
  ip netns add "$host"
  ip link add "port$number" type veth peer name eth0 address "$(printf 02:00:00:00:00:%02x "$number")" netns "$host"
  ip link set "port$number" master switch up
  ip -n "$host" addr add "$host/24" dev eth0
  ip -n "$host" link set eth0 up
  mkdir -p "$cgroup"
  code=0
  (
    echo 0 >"$(mktemp -d "$cgroup/boot-XXXXXX")/cgroup.procs"
    exec systemd-nspawn --boot --directory "/machines/$host" --machine "machine$number" --register no --keep-unit \
      --network-namespace-path "/run/netns/$host" --capability CAP_NET_ADMIN --bind-ro "$package" \
      --link-journal no --resolv-conf off --timezone off --console read-only
  ) || code=$?
  ip link del "port$number"
  ip netns del "$host"
}

case $word in
  on) setsid --fork flock --nonblock --close "$lock" "$0" "$host-ipmi" run </dev/null >>"/root/$host.console" 2>&1 ;;
  run) while boot; [ "$code" = $REBOOT ]; do :; done ;;
  off)
    ip link set "port$number" down
    echo 1 >"$cgroup/cgroup.kill"
    flock "$lock" true
    ;;
  *) exit 64 ;;
esac
