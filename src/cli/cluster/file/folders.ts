/** The folders that `cluster apply` writes itself: those of founders and of name servers. `member add` writes the others. */

import { join } from 'node:path';
import type { LineProblem } from '../../../config/yaml-file.ts';
import { BROKERS_PER_MACHINE_MAX, portsOfSlot, slotOf } from '../../../protocol/broker-ports.ts';
import { declarationOf } from '../../../protocol/cluster-settings.ts';
import { parsedJson } from '../../invocation/dev-record.ts';
import type { CliEnvironment } from '../../invocation/environment.ts';
import { isArchiverOutdated } from '../../production/archiver-machine.ts';
import { SEGMENT_SIZE_BYTES, tokenExpiryMsOf } from '../../production/broker-config.ts';
import { type MachineBroker, machineHostOf, machinesOf } from '../../production/machines.ts';
import {
  ADMINISTRATOR,
  type ProductionDirectory,
  type WrittenMachine,
} from '../../production/production-directory.ts';
import type { ClusterFile, FileGroup, FileNode } from './cluster-file.ts';
import type { Drift } from './drift.ts';

const FOUNDING_FILE = 'founding.json';
const FILE_MODE = 0o644;
/** The time that an operator needs to install a folder. */
const TOKEN_LEFT_MS_MIN = 3_600_000;

/**
 * Records the steps that were started and whose nodes have not served yet. Without this record, a broker group that is down would look like a new
 * one, and founders' folders for it could start a second history.
 */
export interface Founding {
  readonly groups: readonly string[];
  /** The cluster is new, and has no administrator yet. */
  readonly isNew: boolean;
}

export const NO_FOUNDING: Founding = { groups: [], isNew: false };

export class Folders {
  readonly directory: ProductionDirectory;
  readonly #file: ClusterFile;
  readonly #environment: CliEnvironment;

  constructor(directory: ProductionDirectory, file: ClusterFile, environment: CliEnvironment) {
    this.directory = directory;
    this.#file = file;
    this.#environment = environment;
  }

  get founding(): Founding {
    // A clone of the folder may have the record without the secrets.
    if (!this.directory.exists) return NO_FOUNDING;
    const value = parsedJson(this.#environment.files.read(this.#foundingPath) ?? '');
    if (typeof value !== 'object' || value === null || !('groups' in value)) return NO_FOUNDING;
    const groups = Array.isArray(value.groups) ? value.groups.map(String) : [];
    return { groups, isNew: 'isNew' in value && value.isNew === true };
  }

  set founding(founding: Founding) {
    this.#environment.files.write(this.#foundingPath, `${JSON.stringify(founding)}\n`, FILE_MODE);
  }

  get #foundingPath(): string {
    return join(this.directory.path, FOUNDING_FILE);
  }

  /** Whether no node of the broker group has ever had a folder. */
  isUnknown({ nodes }: FileGroup): boolean {
    return nodes.every(({ nodeId }) => !this.directory.hasIssued(nodeId));
  }

  /** What keeps these nodes from getting folders. */
  problemsOf(added: readonly FileNode[]): readonly LineProblem[] {
    const all = this.#file.groups.flatMap(({ nodes }) => nodes);
    return added.flatMap((node) => {
      const { nodeId, raftAddress, line } = node;
      const host = machineHostOf(raftAddress);
      const others = all.filter((each) => each !== node);
      const twin = others.find((each) => each.nodeId === nodeId);
      const beside = others.filter((each) => machineHostOf(each.raftAddress) === host);
      const peers = this.#file.groups.find(({ nodes }) => nodes.includes(node))?.nodes ?? [];
      const peer = beside.find((each) => peers.includes(each));
      const rival = beside.find((each) => slotOf(each.raftAddress) === slotOf(raftAddress));
      const problems = [
        nodeId === ADMINISTRATOR && `${nodeId} is the name of the administrator`,
        twin &&
          `${nodeId} is in line ${twin.line} too; certificates name the nodes, so each needs its own id`,
        peer &&
          `${host} runs ${peer.nodeId} too; each node of a broker group needs its own machine`,
        !peer &&
          rival &&
          `${host} runs ${rival.nodeId} too; a machine's further brokers need ports from ${portsOfSlot(2).raft} to ${portsOfSlot(BROKERS_PER_MACHINE_MAX).raft}`,
        !twin &&
          nodeId !== ADMINISTRATOR &&
          !this.directory.mayServe(nodeId, host) &&
          `${nodeId} has a certificate for another machine; give it a new id`,
      ];
      return problems.flatMap((what) => (what ? { line, what } : []));
    });
  }

  write(
    groups: readonly FileGroup[],
    isNew: boolean,
    all: readonly string[],
    toInstall: readonly string[],
  ): readonly WrittenMachine[] {
    const { cluster: clusterId, dataDir, settings } = this.#file;
    const keeping = settings.some(({ key }) => key === 'keep-unconsumed')
      ? []
      : [{ key: 'keep-unconsumed', value: 'true' }];
    const brokers = groups.flatMap(({ name: groupId, nodes, sharedName }) => {
      const members = nodes.filter(({ isStandby }) => !isStandby);
      const origin = { members, segmentSizeBytes: SEGMENT_SIZE_BYTES };
      const given = isNew
        ? {
            founds: [
              ...settings.filter(({ key }) => !declarationOf(key).isRecordedOnly),
              ...keeping,
            ],
          }
        : ({ followsCluster: true } as const);
      return members.map(
        (node): MachineBroker => ({
          ...node,
          clusterId,
          groupId,
          dataDir,
          namesrv: all,
          origin,
          ...given,
          sharedAddress:
            sharedName && `${sharedName}:${portsOfSlot(slotOf(node.raftAddress)).grpc}`,
        }),
      );
    });
    return machinesOf(brokers, toInstall).map((machine) => this.directory.write(machine));
  }

  /** The archiver, if it has to be installed, or installed again to know the name servers. */
  archiverToInstall({
    nameServers,
    newArchiver,
  }: Pick<Drift, 'nameServers' | 'newArchiver'>): ClusterFile['archiver'] {
    const { archiver } = this.#file;
    const addresses = nameServers.map(({ address }) => address);
    const isOutdated =
      archiver &&
      isArchiverOutdated(this.directory, this.#environment.files, archiver.url, addresses);
    return isOutdated ? archiver : newArchiver;
  }

  /** The folder of a node that has not joined, while its token is good. A new token would void the one that is being installed. */
  waiting({ nodeId, raftAddress }: FileNode): WrittenMachine | null {
    const machine = {
      name: nodeId,
      host: machineHostOf(raftAddress),
      broker: null,
      nameServer: null,
    };
    const text = this.#environment.files.read(
      join(this.directory.folderOf(machine), 'broker.yaml'),
    );
    const leftMs = tokenExpiryMsOf(text ?? '') - this.#environment.clock.wallMs();
    return leftMs > TOKEN_LEFT_MS_MIN ? { ...this.directory.describe(machine), nodeId } : null;
  }
}
