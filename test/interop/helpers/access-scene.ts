/** A cluster that enforces access control, with one user who may do something, and its operator's command line. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Producer } from 'rocketmq-client-nodejs';
import { setNodeSigner } from '../../../src/io/node-channel.ts';
import {
  type Credentials,
  clusterKeysOf,
  signedHeaders,
} from '../../../src/protocol/security/signature.ts';
import { CommandProcess } from './dev-process.ts';
import type { Owner } from './owner.ts';
import { quietLogger } from './quiet-client.ts';
import { openSender } from './secured-sender.ts';
import { TestCluster, type TestClusterOptions } from './test-cluster.ts';

const run = promisify(execFile);
const cli = fileURLToPath(new URL('../../../src/bin/mq-raft.js', import.meta.url));
export const CLUSTER_KEY = '00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff';

const { operator } = clusterKeysOf(CLUSTER_KEY);
export const OPERATOR_HEADERS = {
  authorization: `Basic ${btoa(`${operator.user}:${operator.secret}`)}`,
};

export const REFUSED = /There is no user|give your client an access key/;
export const APP: Credentials = { user: 'app', secret: 'secret of the app' };
export const WRONG: readonly (readonly [string, Credentials | null])[] = [
  ['a wrong secret', { ...APP, secret: 'not its secret' }],
  ['an unknown name', { ...APP, user: 'stranger' }],
  ['no credentials', null],
];

/** From then on, this process signs its own calls with the key too. @returns the path of the file */
export function writeClusterKey(directory: string): string {
  const keyPath = join(directory, 'access.key');
  writeFileSync(keyPath, `${CLUSTER_KEY}\n`);
  const { node } = clusterKeysOf(CLUSTER_KEY);
  setNodeSigner(() => signedHeaders(node, Date.now()));
  return keyPath;
}

export class AccessScene {
  readonly directory: string;
  readonly cluster: TestCluster;

  private constructor(directory: string, cluster: TestCluster) {
    this.directory = directory;
    this.cluster = cluster;
  }

  /** @param patterns of topics and groups that the user may use */
  static async start(
    nodeCount: 1 | 3,
    patterns: readonly string[],
    moreArgs: (directory: string) => readonly string[] = () => [],
    options: Pick<TestClusterOptions, 'argsOf' | 'binFolderOf'> = {},
  ): Promise<AccessScene> {
    const directory = mkdtempSync(join(tmpdir(), 'mq-raft-access-'));
    const keyPath = writeClusterKey(directory);
    const brokerArgs = [
      '--access-mode',
      'enforce',
      '--access-key-file',
      keyPath,
      ...moreArgs(directory),
    ];
    const scene = new AccessScene(
      directory,
      await TestCluster.start({ ...options, nodeCount, brokerArgs, httpHeaders: OPERATOR_HEADERS }),
    );
    await scene.addUser(APP);
    for (const resource of ['--topic', '--group']) {
      for (const pattern of patterns) {
        const rule = ['--user', APP.user, resource, pattern, '--action', 'pub,sub'];
        await scene.mqRaft('acl', 'allow', ...rule);
      }
    }
    return scene;
  }

  async close(): Promise<void> {
    await this.cluster.close();
    rmSync(this.directory, { recursive: true, force: true });
  }

  async addUser({ user, secret }: Credentials, ...more: readonly string[]): Promise<void> {
    const path = join(this.directory, `${user}.secret`);
    writeFileSync(path, secret);
    await this.mqRaft('user', 'add', user, '--secret-file', path, ...more);
  }

  /** @returns what the command prints */
  async mqRaft(...args: readonly string[]): Promise<string> {
    const credentials = ['--credentials', join(this.directory, 'access.key')];
    const common = ['--namesrv', this.cluster.nameServer, '--timeout', '30s', ...credentials];
    return (await run(process.execPath, [cli, ...args, ...common])).stdout;
  }

  /** Starts the command line as that user. */
  commandOf(owner: Owner, { user, secret }: Credentials, ...args: readonly string[]) {
    const variables = { MQ_RAFT_USER: user, MQ_RAFT_SECRET: secret };
    return new CommandProcess(owner, this.directory, args, undefined, variables);
  }

  /** One send at that port of the node, without a retry. @returns the refusal; null if the message is stored */
  async sendAt(nodeId: string, port: 'grpc' | 'remoting', credentials: Credentials, topic: string) {
    const address = this.cluster.node(nodeId)[port];
    const sender = openSender(port, address, { topic, tls: null, credentials });
    try {
      return await sender.send();
    } finally {
      sender.close();
    }
  }

  /** With the official Node client. @returns the message id */
  async sends(credentials: Credentials | null, topic: string): Promise<string> {
    const producer = new Producer({
      endpoints: this.cluster.nodes.at(-1)?.grpc ?? '',
      topic,
      namespace: '',
      logger: quietLogger as never,
      ...(credentials !== null && {
        sessionCredentials: { accessKey: credentials.user, accessSecret: credentials.secret },
      }),
    });
    try {
      await producer.startup();
      return (await producer.send({ topic, body: Buffer.from('hello') })).messageId;
    } catch (error) {
      throw new Error(causesOf(error).join(': '), { cause: error });
    } finally {
      await producer.shutdown();
    }
  }
}

/** The client tells what the broker said at the end of a chain. */
function causesOf(error: unknown): readonly string[] {
  return error instanceof Error ? [error.message, ...causesOf(error.cause)] : [];
}
