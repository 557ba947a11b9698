/** The command line: the real terminal, clock, files and connections for src/cli. */

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { availableParallelism, homedir, hostname, tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline/promises';
import { createSecureContext } from 'node:tls';
import { isatty } from 'node:tty';
import { usageError } from '../../cli/invocation/cli-error.ts';
import { DEV_RECORD_FILE, parseDevRecord } from '../../cli/invocation/dev-record.ts';
import {
  type CliEnvironment,
  Interrupted,
  type Keyboard,
  type Output,
  type Target,
  type TlsChoice,
} from '../../cli/invocation/environment.ts';
import { CLI_EXIT } from '../../cli/invocation/exit-codes.ts';
import { OlderClusterGuard } from '../../cli/invocation/older-cluster.ts';
import { runCli } from '../../cli/main.ts';
import { AdminClient, createAdminCallClient } from '../../client/admin-client.ts';
import { createBackupNode } from '../../client/backup-client.ts';
import { actingAs, createBrokerCallClient } from '../../client/broker-call-client.ts';
import { idMaker } from '../../client/messaging/ids.ts';
import { MessagingClient } from '../../client/messaging/messaging-client.ts';
import { NodeChannel } from '../../client/messaging/node-channel.ts';
import { MqClient } from '../../client/mq-client.ts';
import { NameServerClient } from '../../client/name-server-client.ts';
import { NodeDirectory } from '../../client/node-directory.ts';
import { createVerifyClient } from '../../client/verify-client.ts';
import { chainOfPem, expiryOf, trustIn } from '../../io/certificate-chain.ts';
import { NodeDisk } from '../../io/node/disk/node-disk.ts';
import { lockHolder } from '../../io/node/lock/lock-probe.ts';
import { NodeClock } from '../../io/node/node-clock.ts';
import { discoverProvider } from '../../io/node/oidc/discover-provider.ts';
import { LineOutput, STDERR, STDOUT } from '../../io/node/process/line-output.ts';
import {
  CertificateProblem,
  readAuthorities,
  readCertificatePair,
} from '../../io/node/tls/certificate-pair.ts';
import { readPem } from '../../io/node/tls/certificate-watcher.ts';
import { tlsChannelCredentials } from '../../io/node/tls/tls-channel.ts';
import {
  nodeCredentials,
  nodeHeaders,
  setNodeCredentials,
  setNodeSigner,
} from '../../io/node-channel.ts';
import { signedHeaders } from '../../protocol/security/signature.ts';
import type { KvStore } from '../../store/state/kv/kv-store.ts';
import { openDevAdmin, openDevClient } from '../dev/dev-client.ts';
import { openDevControl } from '../dev/dev-control.ts';
import { runsCommand } from '../dev/dev-directory.ts';
import type { DevWorld } from '../dev/run-dev.ts';
import { saveCodeCache } from '../process/code-cache.ts';
import { VERSION } from '../process/version.ts';
import { startedAs } from './launch-command.ts';
import {
  LOAD_PROCESS_ARGUMENT,
  runLoadProcess,
  type Security,
  startLoadProcess,
} from './load-process.ts';
import { openRocketMqStream } from './rocketmq-stream.ts';
import { userFiles, userInput } from './user-files.ts';

/** Single key presses from the terminal, for full-screen commands. */
const CTRL_C = '\u0003';
const DEFAULT_ROWS = 24;

const terminalKeyboard: Keyboard = {
  rows: () => process.stdout.rows || DEFAULT_ROWS,
  listen: ({ onKey, onResize }) => {
    const { stdin, stdout } = process;
    const onData = (keys: Buffer): void => {
      for (const key of keys.toString()) {
        // In raw mode the terminal sends no signal.
        if (key === CTRL_C) process.emit('SIGINT');
        else onKey(key);
      }
    };
    stdin.setRawMode(true).on('data', onData);
    stdout.on('resize', onResize);
    return () => {
      stdout.off('resize', onResize);
      stdin.setRawMode(false).off('data', onData).pause();
    };
  },
};

const DEFAULT_COLUMNS = 80;
/** npm forwards the Ctrl-C that the terminal has already sent. Signals this close together count as one. */
const SAME_SIGNAL_MS = 500;
const ORPHAN_POLL_MS = 500;
/** A narrower terminal's own wrapping reads better than ours. */
const COLUMNS_MIN = 60;
const clock = new NodeClock();

function outputOf(stream: NodeJS.WriteStream): Output {
  // The reader of a pipe may exit early (`| head`), which ends this command normally.
  stream.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') throw error;
    process.exit(CLI_EXIT.ok);
  });
  return {
    write: (text) => void stream.write(text),
    drained: () => drained(stream),
    isTty: stream.isTTY === true,
    get columns() {
      // A terminal may not know its size and say 0.
      return stream.columns > 0 ? Math.max(stream.columns, COLUMNS_MIN) : DEFAULT_COLUMNS;
    },
  };
}

/** Output for `dev`, which supervises servers and must not block on an unread pipe or Ctrl-S. */
function outputWithoutWaiting(fd: number, { isTty, columns }: Output): Output {
  const lines = new LineOutput(fd);
  process.on('exit', () => lines.end());
  return {
    write: (text) => lines.write(text),
    drained: () => Promise.resolve(),
    isTty,
    columns,
  };
}

function directoryOf({ kind, addresses }: Target, patienceMs: number): NodeDirectory {
  if (kind === 'nameServers') {
    const nameServers = addresses.map((address) => new NameServerClient(address));
    return new NodeDirectory({ nameServers, endpoints: [], clock, patienceMs });
  }
  const endpoints = addresses.map((raft) => ({ nodeId: null, raft, grpc: null, http: null }));
  return new NodeDirectory({ nameServers: [], endpoints, clock });
}

function askKeys(address: string, fingerprints: readonly string[], timeoutMs: number) {
  const client = new NameServerClient(address);
  return client.keys(fingerprints, timeoutMs).finally(() => client.close());
}

function connectWithTls({ caPath, certificatePath }: TlsChoice): void {
  try {
    const own = certificatePath === undefined ? null : readPem(certificatePath);
    const pair = own === null ? null : readCertificatePair(own, own);
    const authorities = caPath === null ? null : readAuthorities(readPem(caPath));
    const expiry = pair === null ? null : expiryOf(chainOfPem(pair.cert, authorities ?? []));
    if (expiry !== null && expiry.expiresAtMs < clock.wallMs()) {
      const whose = expiry.authority === undefined ? '' : `authority "${expiry.authority}" of the `;
      throw usageError(
        `The ${whose}certificate in ${certificatePath} has expired`,
        'replace it with `mq-raft cert renew`',
      );
    }
    const context = createSecureContext({
      ...pair,
      ...(authorities !== null && trustIn(authorities)),
    });
    setNodeCredentials(tlsChannelCredentials({ context: () => context, onPlainText: null }));
  } catch (error) {
    if (!(error instanceof CertificateProblem)) throw error;
    throw usageError(
      error.message,
      '--ca takes the certificate of the authority, --credentials a certificate with its key, in PEM',
    );
  }
}

const guard = new OlderClusterGuard(createAdminCallClient);

function openClient(target: Target, timeoutMs: number, actor: string): MqClient {
  const connect = (address: string) =>
    guard.around(address, actingAs(actor, createBrokerCallClient(address)));
  return new MqClient({ directory: directoryOf(target, timeoutMs), connect, clock, timeoutMs });
}

function openAdmin(target: Target, timeoutMs: number, group: string | null): AdminClient {
  const directory = directoryOf(target, timeoutMs);
  const connect = (address: string) => guard.around(address, createAdminCallClient(address));
  return new AdminClient({ directory, connect, clock, timeoutMs, group });
}

/** A container may run under a uid that has no name. */
function userName(): string {
  try {
    return userInfo().username;
  } catch (error) {
    if (!(error instanceof Error && 'code' in error)) throw error;
    return `uid-${process.getuid?.() ?? 'unknown'}`;
  }
}

/** https://specifications.freedesktop.org/basedir-spec: an empty variable is not set. */
function configHome(): string {
  const given = process.env['XDG_CONFIG_HOME'];
  return given === undefined || given === '' ? join(homedir(), '.config') : given;
}

/** The shape of RocketMQ 5 ids: version byte and 16 random bytes, in upper-case hex. */
function newId(): string {
  return `01${randomBytes(16).toString('hex').toUpperCase()}`;
}

async function askLine(question: string, signal: AbortSignal): Promise<string | null> {
  if (!process.stdin.isTTY) return null;
  const lines = createInterface({ input: process.stdin, output: process.stderr });
  // While it reads a line, readline intercepts Ctrl-C.
  lines.on('SIGINT', () => process.emit('SIGINT'));
  try {
    return (await lines.question(question, { signal })).trim();
  } catch (error) {
    if (!(error instanceof Error && error.name === 'AbortError')) throw error;
    throw signal.reason;
  } finally {
    lines.close();
  }
}

async function ask(question: string): Promise<boolean | null> {
  const answer = await askLine(`${question} Type yes: `, new AbortController().signal);
  return answer === null ? null : answer === 'yes';
}

function onEnter(listener: () => void): (() => void) | null {
  const { stdin } = process;
  if (!stdin.isTTY) return null;
  stdin.on('data', listener);
  return () => {
    stdin.off('data', listener);
    stdin.pause();
  };
}

/** The identity of this process, which its load processes share. */
function connections() {
  const clientId = `mq-raft-cli@${hostname()}@${process.pid}`;
  const security: Security = { tls: null, credentials: null };
  return {
    clientId,
    connectWithTls: (choice) => {
      connectWithTls(choice);
      security.tls = choice;
    },
    signAs: (credentials) => {
      security.credentials = credentials;
      setNodeSigner(() =>
        'token' in credentials
          ? { authorization: `Bearer ${credentials.token}` }
          : signedHeaders(credentials, clock.wallMs()),
      );
    },
    openMessaging: (target) => {
      // A header takes ASCII only.
      const channel = {
        clientId: encodeURI(clientId),
        credentials: nodeCredentials(),
        sign: nodeHeaders,
      };
      const warn = (text: string): void => process.emitWarning(text, 'mq-raft');
      return new MessagingClient({
        ...target,
        clientId: channel.clientId,
        clock,
        newId: idMaker(),
        openChannel: (address) => new NodeChannel(address, channel),
        warn,
        onUnheard: ({ message }) => warn(message),
      });
    },
    processes: {
      ownId: process.pid,
      coreCount: availableParallelism(),
      runs: runsCommand,
      startLoader: (plan) => startLoadProcess(plan, security),
      openDev: openDevControl,
    },
  } satisfies Partial<CliEnvironment>;
}

function environmentOf(
  disk: NodeDisk,
  first: AbortController,
  second: AbortController,
): CliEnvironment {
  const version = { mqRaft: VERSION, node: process.version };
  const [stdout, stderr] = [outputOf(process.stdout), outputOf(process.stderr)];
  const program = startedAs(process.argv[1] ?? '', process.cwd(), process.env);
  const common = { stdout, stderr, clock, version, program, variables: process.env };
  const devWorld = (): DevWorld => ({
    ...common,
    stdout: outputWithoutWaiting(STDOUT, stdout),
    stderr: outputWithoutWaiting(STDERR, stderr),
    workingDirectory: process.cwd(),
    interrupted: first.signal,
    interruptedAgain: second.signal,
    openClient: (nodes) => openDevClient(nodes, clock),
    openAdmin: (nodes) => openDevAdmin(nodes, clock),
    ask,
    onEnter,
  });
  const actor = `${userName()}@${hostname()}`;
  return {
    ...common,
    interrupted: first.signal,
    ...connections(),
    newId,
    openClient: (target, timeoutMs) => openClient(target, timeoutMs, actor),
    openAdmin: (target, timeoutMs, group) => openAdmin(target, timeoutMs, group),
    askKeys,
    openBackupNode: (address, name) => createBackupNode(address, name, clock),
    openBucket: async (url, note) => {
      const { s3Store } = await import('../../io/node/s3/s3-store.ts');
      return s3Store(url, process.env, { clock, note, signal: first.signal });
    },
    discoverProvider,
    openStream: openRocketMqStream,
    actor,
    files: userFiles,
    input: userInput,
    keyboard: isatty(0) ? terminalKeyboard : null,
    configDirectory: join(configHome(), 'mq-raft'),
    ask: (question) => askLine(question, first.signal),
    stores: {
      disk,
      writable: disk,
      archives: new NodeDisk({ inheritsOwner: true }),
      lockHolder,
      scratch: (work) => withScratch(disk, work),
    },
    runCommand,
    openVerifier: createVerifyClient,
    devRecord: () => {
      const path = join('.mq-raft', DEV_RECORD_FILE);
      return existsSync(path) ? parseDevRecord(readFileSync(path, 'utf8')) : null;
    },
    runDev: async (options) => (await import('../dev/run-dev.ts')).runDev(options, devWorld()),
  };
}

/** Uses a temporary folder, because a dry run must not change the store's directory. */
async function withScratch<T>(disk: NodeDisk, work: (store: KvStore) => Promise<T>): Promise<T> {
  const { DerivedDirectory } = await import('../../store/state/derived-directory.ts');
  const { withScratchDatabase } = await import('../../store/state/scratch-database.ts');
  const directory = mkdtempSync(join(tmpdir(), 'mq-raft-'));
  try {
    await new DerivedDirectory(disk, directory).create();
    return await withScratchDatabase(disk, directory, work);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

const ERASE_LINE = '\r\u001b[2K';

export async function runCliProcess(): Promise<void> {
  const [first, second] = [new AbortController(), new AbortController()];
  // One listener for each call under way, which `send --in-flight` bounds.
  setMaxListeners(0, first.signal, second.signal);
  const disk = new NodeDisk({ keepsFilesOpen: true });
  const environment = environmentOf(disk, first, second);
  if (process.argv[2] === LOAD_PROCESS_ARGUMENT && process.connected)
    return runLoadProcess(environment);
  let firstAtMs = 0;
  const onSignal = (): void => {
    const nowMs = clock.monotonicMs();
    if (!first.signal.aborted) {
      firstAtMs = nowMs;
      // The terminal has written ^C where the next line begins.
      if (process.stderr.isTTY) new LineOutput(STDERR).write(ERASE_LINE);
      first.abort(new Interrupted());
    } else if (nowMs - firstAtMs < SAME_SIGNAL_MS) return;
    else if (!second.signal.aborted) second.abort();
    else process.exit(CLI_EXIT.interrupted);
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, onSignal);
  onOrphaned(() => first.abort(new Interrupted()));
  process.exitCode = await runCli(process.argv.slice(2), environment);
  await disk.close();
  // Output to a pipe is written asynchronously: wait for it, then end whatever still listens.
  await Promise.all([drained(process.stdout), drained(process.stderr)]);
  saveCodeCache();
  process.exit();
}

/**
 * Under npm, an intermediate shell may receive the signal and exit without forwarding it. So a change of the parent
 * counts as an interrupt.
 */
function onOrphaned(listener: () => void): void {
  if (process.env['npm_execpath'] === undefined) return;
  const parent = process.ppid;
  const look = (): void => {
    if (process.ppid === parent) clock.setTimer(ORPHAN_POLL_MS, look);
    else listener();
  };
  clock.setTimer(ORPHAN_POLL_MS, look);
}

function drained(stream: NodeJS.WriteStream): Promise<void> {
  return new Promise((resolve) => {
    stream.write('', () => resolve());
  });
}

/**
 * Runs a program that the user named, without a shell in between.
 * The program's output goes to standard error, because standard output carries data. A terminal's Ctrl-C reaches it
 * directly, and `signal` covers other interrupts.
 */
function runCommand(words: readonly string[], signal: AbortSignal): Promise<string | null> {
  const [program = '', ...args] = words;
  return new Promise((resolve) => {
    const child = spawn(program, args, { stdio: ['ignore', 2, 2] });
    const end = () => void child.kill('SIGTERM');
    signal.addEventListener('abort', end, { once: true });
    const settle = (error: string | null): void => {
      signal.removeEventListener('abort', end);
      resolve(error);
    };
    child.once('error', ({ message }) => settle(message));
    child.once('exit', (code, by) => {
      if (code === 0) settle(null);
      else settle(code === null ? `it was ended by ${by}` : `it ended with code ${code}`);
    });
  });
}
