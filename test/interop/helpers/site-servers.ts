/**
 * Makes the machines of a site look like servers: each has its own /etc, /var/lib and home directory, and stand-ins for
 * ssh, scp, sudo, useradd and systemctl. Nothing of it is visible outside the site.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Site } from './site.ts';

export const SERVICE_UID = 987;

/** Starts what a unit's ExecStart says. It runs as root, because the checkout may be closed to other users. */
const SYSTEMCTL = `
verb=$1; shift
[ "$verb" != is-failed ] || exit 1
# A target stands for the enabled units that are part of it.
case $1 in *.target) set -- $(cd /etc/systemd/system; for each in $(grep -l "^PartOf=$1" *.service); do
  [ ! -e "/var/lib/\${each%.*}.pid" ] || echo "\${each%.*}"; done);; esac
for unit; do
  case $unit in --now|*.target) continue;; esac
  pid=$(cat "/var/lib/$unit.pid" 2>/dev/null || true)
  case $verb in
    restart) kill "$pid";;
    kill) kill -9 "$pid";;
    stop|disable) flock -n "/var/lib/$unit.lock" true || kill "$pid";;
    enable) [ -z "$pid" ] || continue;;
    *) exit 64;;
  esac
  # Its end, seen by the lock that it holds: nobody here collects a dead process.
  flock "/var/lib/$unit.lock" true
  [ "$verb" != kill ] || continue
  case $verb in stop|disable) rm -f "/var/lib/$unit.pid"; continue;; esac
  start=$(sed -n 's/^ExecStart=//p' "/etc/systemd/system/$unit.service")
  cd /
  setsid flock --no-fork "/var/lib/$unit.lock" $start >> "/var/lib/$unit.log" 2>&1 < /dev/null &
  echo $! > "/var/lib/$unit.pid"
done`;

/** The lines that a command asks the operator to run. */
export function printedLines(output: string): readonly string[] {
  return output.match(/(?<=^ {2})(scp|ssh|mq-raft) .*/gm) ?? [];
}

export function makeServers(site: Site, hosts: readonly string[]): void {
  const root = join(site.cwd, 'servers');
  for (const host of hosts) {
    for (const folder of ['etc/systemd/system', 'var-lib', 'home'])
      mkdirSync(join(root, host, folder), { recursive: true });
    writeFileSync(join(root, host, 'etc/passwd'), 'root:x:0:0::/:/bin/sh\n');
    writeFileSync(join(root, host, 'etc/group'), 'root:x:0:\n');
    writeFileSync(join(root, host, 'etc/hosts'), readFileSync(join(site.cwd, 'hosts')));
  }
  const scripts = {
    ssh: `host=$1; shift; cd "${root}/$host/home"
exec nsenter "--net=/run/netns/$host" unshare --mount sh -ec \\
  'mount --bind ../etc /etc; mount --bind ../var-lib /var/lib; exec sh -c "$0"' "$*"`,
    scp: `[ "$1" = -rp ]; shift; for to; do :; done
for from; do [ "$from" = "$to" ] || cp -rp "$from" "${root}/\${to%%:*}/home/\${to#*:}"; done`,
    sudo: 'exec "$@"',
    useradd: `echo "$3:x:${SERVICE_UID}:${SERVICE_UID}::/:/bin/false" >> /etc/passwd
echo "$3:x:${SERVICE_UID}:" >> /etc/group`,
    systemctl: SYSTEMCTL,
  };
  for (const [name, script] of Object.entries(scripts))
    site.install(name, `#!/bin/sh\nset -e\n${script}\n`);
}
