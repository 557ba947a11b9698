/** A terminal, a clock and a cluster in memory: whole commands run in a test without a process. */
import assert from 'node:assert/strict';
import { Duplex } from 'node:stream';
import { LogIndex } from '../../src/base/units.ts';
import { loadCommands } from '../../src/cli/command-table.ts';
import type { DevRecord } from '../../src/cli/invocation/dev-record.ts';
import {
  type CallCredentials,
  type CliEnvironment,
  type DevOptions,
  Interrupted,
  type Keyboard,
  type LockHolder,
  type Output,
  type Target,
  type TlsChoice,
  UserFileError,
} from '../../src/cli/invocation/environment.ts';
import { runCli } from '../../src/cli/main.ts';
import { AdminClient } from '../../src/client/admin-client.ts';
import type { BackupNodeClient } from '../../src/client/backup-client.ts';
import { MqClient } from '../../src/client/mq-client.ts';
import { NodeDirectory } from '../../src/client/node-directory.ts';
import type { VerifyClient } from '../../src/client/verify-client.ts';
import type {
  BrokerErrorCode,
  BrokerReply,
  BrokerRequest,
  BrokerResponse,
} from '../../src/protocol/broker-api.ts';
import type { ReadDisk } from '../../src/store/offline/inspect/read-disk.ts';
import { ManualClock } from '../memory/manual-clock.ts';
import { MemoryDisk } from '../memory/memory-disk.ts';
import { MemoryKvStore } from '../memory/memory-kv-store.ts';
import { aGroupRoute, aNodeReport, MemoryCluster, MemoryNameServer } from './memory-cluster.ts';
import { type MemoryNodes, memoryMessaging } from './memory-messaging.ts';

// Reading modules takes real time, during which a manual clock would run ahead.
await loadCommands();
await import('../../src/cli/definitions/parse.ts');

export class MemoryOutput implements Output {
  text = '';
  readonly isTty: boolean;
  columns = 80;
  constructor(isTty: boolean) {
    this.isTty = isTty;
  }
  write(text: string): void {
    this.text += text;
  }
  async drained(): Promise<void> {}
}

export class MemoryTerminal {
  readonly stdout: MemoryOutput;
  readonly stderr: MemoryOutput;
  readonly clock = new ManualClock();
  readonly interrupt = new AbortController();
  readonly cluster: MemoryCluster;
  readonly nameServers: MemoryNameServer[] = [
    new MemoryNameServer('127.0.0.1:9876', [aGroupRoute(['n1', 'n2', 'n3'])]),
  ];
  variables: Record<string, string> = {};
  devRecord: DevRecord | null = null;
  tls: TlsChoice | null = null;
  credentials: CallCredentials | null = null;
  readonly writable = new MemoryDisk();
  disk: ReadDisk = this.writable;
  verifier: VerifyClient = {
    checkpoint: async () => null,
    run: async () => 'it is down',
  };
  readonly lockHolders = new Map<string, LockHolder>();
  /** What the user types when asked; null: there is no user. */
  answers: string[] | null = null;
  /** What becomes of a program that is run. */
  onCommand: (words: readonly string[]) => string | null = () => null;
  keyboard: Keyboard | null = null;
  /** Binary files have one character for each byte. */
  readonly files = new Map<string, string>();
  /** By path; null: standard input. */
  readonly inputs = new Map<string | null, readonly Uint8Array[]>();
  /** Whom a backup is taken from. */
  backupNode: (address: string, name: string) => BackupNodeClient = (address) => {
    throw new Error(`No node at ${address} gives backups`);
  };
  /** RocketMQ, where there is one. */
  openStream: (address: string) => Duplex = (address) =>
    new Duplex().destroy(new Error(`nobody is at ${address}`));
  readonly targets: Target[] = [];
  readonly devRuns: DevOptions[] = [];
  idDigits = 0;
  #idCount = 0;

  constructor(
    answer: (request: BrokerRequest, address: string) => BrokerReply,
    { isTty = false }: { readonly isTty?: boolean } = {},
  ) {
    this.cluster = new MemoryCluster(answer);
    this.stdout = new MemoryOutput(isTty);
    this.stderr = new MemoryOutput(isTty);
  }

  async *#inputOf(path: string | null): AsyncGenerator<Uint8Array> {
    const parts = this.inputs.get(path);
    if (parts === undefined) throw new UserFileError(`Cannot read ${path}: ENOENT`);
    yield* parts;
  }

  interruptNow(): void {
    this.interrupt.abort(new Interrupted());
  }

  /** Moves the clock until the command has ended, at most a minute. */
  async run(...args: readonly string[]): Promise<number> {
    let exit: number | null = null;
    const running = runCli(args, this.environment()).then((code) => {
      exit = code;
    });
    for (let i = 0; i < 600 && exit === null; i++)
      await this.clock.advanceSettling(i === 0 ? 0 : 100);
    await running;
    return exit ?? -1;
  }

  environment(): CliEnvironment {
    const { stdout, stderr, clock } = this;
    const newId = () => `ID${String(++this.#idCount).padStart(this.idDigits, '0')}`;
    return {
      stdout,
      stderr,
      clock,
      variables: this.variables,
      interrupted: this.interrupt.signal,
      version: { mqRaft: '0.1.0', node: 'v20.20.2' },
      program: 'mq-raft',
      clientId: 'cli@test',
      newId,
      openClient: (target, timeoutMs) => this.#client(target, timeoutMs),
      connectWithTls: (choice) => {
        this.tls = choice;
      },
      signAs: (credentials) => {
        this.credentials = credentials;
      },
      openAdmin: (target, timeoutMs, group) => this.#admin(target, timeoutMs, group),
      askKeys: async () => ({ keyCount: 0, fingerprints: [] }),
      openMessaging: (target) => memoryMessaging(this.nodes(), newId, target),
      processes: {
        ownId: 1,
        coreCount: 2,
        runs: () => false,
        startLoader: () => assert.fail('there are no processes in memory'),
        openDev: async () => null,
      },
      openBackupNode: (address, name) => this.backupNode(address, name),
      openBucket: (url) => assert.fail(`${url} is not in memory`),
      discoverProvider: ({ issuer }) => assert.fail(`${issuer} is not in memory`),
      openStream: (address) => this.openStream(address),
      keyboard: this.keyboard,
      actor: 'alice@test',
      files: {
        read: (path) => this.files.get(path) ?? null,
        exists: (path) => this.files.has(path),
        write: (path, data) =>
          void this.files.set(
            path,
            typeof data === 'string' ? data : Buffer.from(data).toString('latin1'),
          ),
      },
      input: { open: (path) => this.#inputOf(path) },
      configDirectory: '/home/alice/.config/mq-raft',
      ask: async (question) => {
        if (this.answers === null) return null;
        this.stderr.write(`${question}\n`);
        return this.answers.shift() ?? '';
      },
      runCommand: async (words) => this.onCommand(words),
      openVerifier: () => this.verifier,
      stores: {
        disk: this.disk,
        writable: this.writable,
        archives: this.writable,
        scratch: (work) => work(new MemoryKvStore()),
        lockHolder: async (directory) => this.lockHolders.get(directory) ?? null,
      },
      devRecord: () => this.devRecord,
      runDev: async (options) => {
        this.devRuns.push(options);
        return 0;
      },
    };
  }

  protected nodes(): MemoryNodes {
    const { clock, nameServers } = this;
    const directory = new NodeDirectory({ nameServers, endpoints: [], clock });
    return { directory, connect: (address) => this.cluster.connect(address), clock };
  }

  #client(target: Target, timeoutMs: number): MqClient {
    const directory = this.#directory(target);
    const connect = (address: string) => this.cluster.connect(address);
    return new MqClient({ directory, connect, clock: this.clock, timeoutMs });
  }

  #admin(target: Target, timeoutMs: number, group: string | null): AdminClient {
    const directory = this.#directory(target);
    const connect = (address: string) => this.cluster.connectAdmin(address);
    return new AdminClient({ directory, connect, clock: this.clock, timeoutMs, group });
  }

  #directory(target: Target): NodeDirectory {
    this.targets.push(target);
    const endpoints =
      target.kind === 'nameServers'
        ? []
        : target.addresses.map((raft) => ({ nodeId: null, raft, grpc: null, http: null }));
    const { clock, nameServers } = this;
    return new NodeDirectory({ nameServers, endpoints, clock });
  }
}

export function answered(response: BrokerResponse): BrokerReply {
  return { kind: 'answer', response };
}

export function failed(code: BrokerErrorCode, message: string): BrokerReply {
  return { kind: 'failure', code, message };
}

/** Three healthy nodes: n1 leads, the disk of n2 is three entries behind. */
export function reportOf(address: string): BrokerReply {
  const nodeId = address.split(':')[0] ?? '';
  const leads = nodeId === 'n1';
  const status = aNodeReport(nodeId, {
    role: leads ? 'leader' : 'follower',
    serving: leads,
    durableIndex: LogIndex(nodeId === 'n2' ? 54 : 57),
  });
  return answered({ kind: 'status', status });
}

/** Adds the answer by which `send` and `consume` find the clients' port. */
export function routing(
  answer: (request: BrokerRequest, address: string) => BrokerReply,
): typeof answer {
  return (request, address) => {
    if (request.kind !== 'topicRoute') return answer(request, address);
    const { topic } = request;
    const description = {
      topic,
      queueCount: 1,
      permission: 6,
      messageTypes: [],
      createdAtMs: 0,
      queues: [],
      minRetentionMs: 0,
    };
    const group = /^n\d/.test(address) ? 'broker-a' : address.replace(':raft', '');
    return answered({
      kind: 'topicRoute',
      route: { group, topic: description, nodes: [], hasLeader: true },
    });
  };
}
