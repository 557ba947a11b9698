/** Writes the machine folders of a new group, for `init --production` and `restore --cluster-dir`. */

import { join } from 'node:path';
import { clusterNameOf } from '../../base/cluster-name.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { shellWord } from '../invocation/command-words.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { jsonLine } from '../output/json.ts';
import { FIRST_GROUP_ID } from './broker-config.ts';
import { type Machine, type MachineBroker, machinesOf } from './machines.ts';
import {
  ADMINISTRATOR,
  installLines,
  installText,
  ProductionDirectory,
  type WrittenMachine,
} from './production-directory.ts';

export interface NewGroup {
  readonly clusterId: string;
  readonly nameServers: readonly string[];
  readonly machines: readonly Machine[];
}

/** Writes nothing. @throws CliError for anything that would make {@link writeGroup} fail halfway */
export function planGroup(
  directory: ProductionDirectory,
  brokers: readonly MachineBroker[],
): NewGroup {
  const { clusterId = '', namesrv: nameServers = [], dataDir = '' } = brokers[0] ?? {};
  if (nameServers.length === 0) {
    throw usageError(
      'A production cluster needs --namesrv',
      'name two or three: host:9876,host:9876',
    );
  }
  checkDataDir(dataDir);
  const machines = machinesOf(brokers, nameServers);
  for (const { name, host } of machines) directory.checkName(name, host);
  directory.checkContext(clusterNameOf(clusterId));
  return { clusterId, nameServers, machines };
}

/** The path is inserted unquoted into a unit and a script. */
export function isDataDir(path: string): boolean {
  return /^(\/[\w.-]+)+$/.test(path) && !/^\/(home|root|tmp|var\/tmp)(\/|$)/.test(path);
}

export function checkDataDir(dataDir: string): void {
  if (isDataDir(dataDir)) return;
  throw usageError(
    `--data-dir '${dataDir}' cannot be used by the systemd unit`,
    'give an absolute path of A-Z a-z 0-9 _ . - outside of home and temporary directories',
  );
}

export function writeGroup(
  directory: ProductionDirectory,
  { clusterId, nameServers, machines }: NewGroup,
): readonly WrittenMachine[] {
  const written = machines.map((machine) => directory.write(machine));
  directory.writeContext(clusterNameOf(clusterId), nameServers);
  return written;
}

export interface Bootstrap {
  readonly directory: string;
  readonly brokers: readonly MachineBroker[];
  readonly isDryRun: boolean;
  readonly mayOverwrite: boolean;
}

export function bootstrapped(invocation: Invocation, bootstrap: Bootstrap): CliExit {
  const { environment, output, print, note } = invocation;
  const { brokers, isDryRun, mayOverwrite } = bootstrap;
  const directory = new ProductionDirectory(bootstrap.directory, environment);
  const planned = planGroup(directory, brokers);
  const files = brokers.map(({ nodeId }) => ({
    nodeId,
    path: join(directory.folderOf({ name: nodeId }), 'broker.yaml'),
  }));
  const taken = files.find(({ path }) => environment.files.read(path) !== null);
  if (taken !== undefined && !mayOverwrite) {
    throw new CliError({
      exit: CLI_EXIT.refused,
      what: 'init: refused, nothing was written',
      why: `${taken.path} already exists`,
      todo: 'give another --out, or --overwrite, which keeps the authority and the cluster key',
    });
  }
  const isAdded = directory.hasIssued(ADMINISTRATOR) && !isFoundedAgain(directory, bootstrap);
  const group = isAdded ? asAddedGroup(directory, planned) : planned;
  if (!isDryRun) directory.create();
  const machines = isDryRun
    ? group.machines.map((machine) => directory.describe(machine))
    : writeGroup(directory, group);
  const context = group.clusterId;
  const first = brokers.filter(({ groupId }) => groupId === brokers[0]?.groupId);
  // Addresses the nodes directly: they may not have registered yet.
  const addAdministrator = [
    `mq-raft user add ${ADMINISTRATOR} --super --timeout 2m`,
    `--endpoints ${shellWord(first.map(({ raftAddress }) => raftAddress).join(','))}`,
    `--ca ${shellWord(directory.authority.trustPath)} --credentials ${shellWord(directory.keyPath)}`,
  ].join(' ');
  if (output === 'json') {
    const lines = installLines(machines);
    print(jsonLine({ kind: 'init', isDryRun, files, machines, lines, context, addAdministrator }));
    return CLI_EXIT.ok;
  }
  print(machines.map((machine) => machineLine(machine, isDryRun)).join(''));
  if (isDryRun) return CLI_EXIT.ok;
  print(
    `\nRun these lines. Each installs and starts the servers of one machine:\n${installText(machines)}`,
  );
  const inContext = `--context ${shellWord(context)}`;
  if (isAdded) {
    print(
      'The new broker group copies the users and topics of its cluster. To see its progress:\n',
    );
    print(`  mq-raft catalogue show ${inContext}\n`);
    note('\nIt stores a topic once you repeat `mq-raft topic create` for it, or move it there.');
  } else {
    print(`Create the administrator, whose certificate the context ${context} uses:\n`);
    print(`  ${addAdministrator}\n  mq-raft status ${inContext}\n`);
  }
  note(
    `\nKeep ${directory.path} secret, and back it up: new machines and restores need its authority and key.`,
  );
  return CLI_EXIT.ok;
}

/** Whether the founders are those of the directory's first group, or take their place. */
function isFoundedAgain(directory: ProductionDirectory, { brokers, mayOverwrite }: Bootstrap) {
  const isDefault = brokers.some(({ groupId }) => groupId === FIRST_GROUP_ID);
  return (isDefault && mayOverwrite) || brokers.some(({ nodeId }) => directory.hasIssued(nodeId));
}

/** Leaves the name servers that run already as they are. @throws CliError if the group would take the first one's name */
function asAddedGroup(directory: ProductionDirectory, group: NewGroup): NewGroup {
  if (group.machines.some(({ broker }) => broker?.groupId === FIRST_GROUP_ID)) {
    throw new CliError({
      exit: CLI_EXIT.refused,
      what: 'init: refused, nothing was written',
      why: `${directory.path} has a cluster already, and a further broker group needs its own name`,
      todo: 'give --group-id broker-b, or --overwrite to create the first broker group again',
    });
  }
  const machines = group.machines.flatMap((machine) => {
    if (machine.nameServer === null || !directory.hasIssued(machine.nameServer.name))
      return machine;
    return machine.broker === null ? [] : { ...machine, nameServer: null };
  });
  return { ...group, machines };
}

function machineLine(
  { path, host, nodeId, nameServer }: WrittenMachine,
  isDryRun: boolean,
): string {
  const servers = [
    ...(nodeId === null ? [] : [`broker ${nodeId}`]),
    ...(nameServer === null ? [] : ['name server']),
  ];
  return `${isDryRun ? 'would write ' : ''}${path}  for ${host}: ${servers.join(', ')}\n`;
}
