/**
 * Everything a command uses from outside: node/terminal has the real implementation, and tests have one in memory. Data
 * goes to stdout, everything else to stderr.
 */

import type { Duplex } from 'node:stream';
import type { AdminClient } from '../../client/admin-client.ts';
import type { BackupNodeClient } from '../../client/backup-client.ts';
import type { LoaderPlan, RemoteLoader } from '../../client/load/loader.ts';
import type { ClientTarget, MessagingClient } from '../../client/messaging/messaging-client.ts';
import type { MqClient } from '../../client/mq-client.ts';
import type { VerifyClient } from '../../client/verify-client.ts';
import type { Clock } from '../../io/clock.ts';
import type { Disk } from '../../io/disk.ts';
import type { DiscoverProvider } from '../../io/identity-provider.ts';
import type { ObjectStore } from '../../io/object-store.ts';
import type { KeysKnown } from '../../protocol/nodes/name-server.ts';
import type { Credentials } from '../../protocol/security/signature.ts';
import type { ReadDisk } from '../../store/offline/inspect/read-disk.ts';
import type { KvStore } from '../../store/state/kv/kv-store.ts';
import type { DevRecord } from './dev-record.ts';

export interface Output {
  write(text: string): void;
  readonly isTty: boolean;
  readonly columns: number;
  /** Resolves when the output has been flushed, so that a slow reader applies backpressure. */
  drained(): Promise<void>;
}

/** The terminal of a full-screen command. */
export interface Keyboard {
  /** Height of the window. */
  rows(): number;
  /** @returns the function that restores line input */
  listen(listeners: { onKey(key: string): void; onResize(): void }): () => void;
}

/** A process that has a directory open. */
export interface LockHolder {
  /** null if the lock records no process id. */
  readonly pid: number | null;
}

/** Directories of nodes on this machine. */
export interface StoreAccess {
  readonly disk: ReadDisk;
  /** The disk for the few commands that change a directory, offline and under its lock. */
  readonly writable: Disk;
  /** Like `writable`, but what root writes stays readable for the archiver's user. */
  readonly archives: Disk;
  /** Runs `work` with an empty temporary database, then closes and deletes it. */
  scratch<T>(work: (store: KvStore) => Promise<T>): Promise<T>;
  /** @returns null if the directory is not locked */
  lockHolder(directory: string): Promise<LockHolder | null>;
}

/** Small files of the user: configuration, contexts, reports. */
export interface UserFiles {
  /**
   * @param sizeBytesMax TEXT_FILE_SIZE_BYTES_MAX by default
   * @returns null if there is no such file
   * @throws UserFileError, with a TextFileError as its cause if the file is too large or no text
   */
  read(path: string, sizeBytesMax?: number): string | null;
  /** For a file that need not be text. */
  exists(path: string): boolean;
  /** Writes atomically, and creates parent directories. @throws UserFileError */
  write(path: string, contents: string | Uint8Array, mode: number): void;
}

/** Input that is read once, as a stream. */
export interface UserInput {
  /** @param path null: standard input. Iterating throws UserFileError. */
  open(path: string | null): AsyncIterable<Uint8Array>;
}

/** `message` is a clause with the path and the cause. */
export class UserFileError extends Error {
  override readonly name = 'UserFileError';
}

/** The supervisor of a local cluster. Closing restores every node. */
export interface DevControl {
  /** @returns a clause describing the failure; null on success */
  ask(action: 'kill' | 'pause' | 'restore', nodeId: string): Promise<string | null>;
  close(): void;
}

/** The processes of this machine. */
export interface Processes {
  readonly ownId: number;
  readonly coreCount: number;
  /** Whether this is another process that still runs the command. */
  runs(id: number, command: string): boolean;
  /** The loader connects with the TLS and credentials of this process. */
  startLoader(plan: LoaderPlan): RemoteLoader;
  /** @returns null if no local cluster runs in the directory */
  openDev(directory: string): Promise<DevControl | null>;
}

export interface CliEnvironment {
  readonly stdout: Output;
  readonly stderr: Output;
  /** null if standard input is not a terminal. */
  readonly keyboard: Keyboard | null;
  /** Environment variables. */
  readonly variables: Readonly<Record<string, string | undefined>>;
  readonly clock: Clock;
  /** Aborted with {@link Interrupted} by Ctrl-C. */
  readonly interrupted: AbortSignal;
  readonly version: { readonly mqRaft: string; readonly node: string };
  /** What the user types to start this program: for hints that can be copied. */
  readonly program: string;
  /** Identifies this process to brokers. */
  readonly clientId: string;
  newId(): string;
  /** Applies to all later connections. @throws CliError if the file cannot be used */
  connectWithTls(choice: TlsChoice): void;
  /** Applies to all later requests. */
  signAs(credentials: CallCredentials): void;
  openClient(target: Target, timeoutMs: number): MqClient;
  openAdmin(target: Target, timeoutMs: number, group: string | null): AdminClient;
  /** Which of these cluster keys a name server accepts. Rejects with NameServerUnavailable. */
  askKeys(address: string, fingerprints: readonly string[], timeoutMs: number): Promise<KeysKnown>;
  /** The client for applications, with the TLS and credentials of this process. The caller closes it. */
  openMessaging(target: ClientTarget): MessagingClient;
  readonly processes: Processes;
  /** The caller closes the client. @param raftAddress the address of a node */
  openBackupNode(raftAddress: string, name: string): BackupNodeClient;
  /** @param url `s3://bucket/prefix` */
  openBucket(url: string, note: (text: string) => void): Promise<ObjectStore>;
  readonly discoverProvider: DiscoverProvider;
  /** Connects to a RocketMQ server; its errors are emitted as events. @throws CliError if a file cannot be used */
  openStream(address: string, tls: RocketMqTls | null): Duplex;
  /** The operator's name in locks and audit trails: `alice@bastion`. */
  readonly actor: string;
  readonly files: UserFiles;
  readonly input: UserInput;
  /** `~/.config/mq-raft` */
  readonly configDirectory: string;
  /** Prompts the user; null if there is no terminal. */
  ask(question: string): Promise<string | null>;
  /**
   * Runs a user-supplied program, which shares our output.
   * @returns a clause describing its failure; null on success
   */
  runCommand(words: readonly string[], signal: AbortSignal): Promise<string | null>;
  openVerifier(): VerifyClient;
  readonly stores: StoreAccess;
  /** The local cluster of the current directory, running or not; null: there is none. */
  devRecord(): DevRecord | null;
  /** @returns the exit code */
  runDev(options: DevOptions): Promise<number>;
  /** Set by a command that runs others and retries them. It gets their transient errors, which are then not printed. */
  readonly onTransientError?: ((what: string) => void) | undefined;
  /** Set by a command that runs others: what it has changed before this one. */
  readonly changesMade?: readonly string[];
}

export class Interrupted extends Error {
  override readonly name = 'Interrupted';
}

/** The validated options of `mq-raft dev`, with defaults filled in. */
export interface DevOptions {
  readonly directory: string;
  /** Nodes in each group. */
  readonly nodeCount: 1 | 3 | 5 | null;
  readonly groupCount: number | null;
  /** Standbys in each group. */
  readonly standbyCount: 1 | 3 | 5 | null;
  /** null: the well-known ports. */
  readonly basePort: number | null;
  readonly json: boolean;
  readonly autoCreateTopics: boolean;
  readonly wipe: boolean;
  /** Wipe without asking. */
  readonly yes: boolean;
  readonly restartNodes: boolean;
  readonly segmentSizeBytes: number;
}

export type Target =
  | { readonly kind: 'nameServers'; readonly addresses: readonly string[] }
  /** Addresses of the ports for peers and administration. */
  | { readonly kind: 'endpoints'; readonly addresses: readonly string[] };

export interface TlsChoice {
  /** The trusted authorities; null: the public ones. */
  readonly caPath: string | null;
  /** PEM file with a client certificate and its key. */
  readonly certificatePath?: string;
}

/** TLS towards a RocketMQ cluster, whose authority is not ours. */
export interface RocketMqTls {
  /** The trusted authorities; null: the public ones. */
  readonly caPath: string | null;
  readonly certPath: string | null;
  /** null: the key is in the certificate's file. */
  readonly keyPath: string | null;
  /** A server's certificate may have one of these instead of the server's address. */
  readonly names: readonly string[];
}

export type CallCredentials = Credentials | { readonly token: string };
