/** The real broker on a filled directory, with a name server and a client. */
import { randomInt, randomUUID } from 'node:crypto';
import type { MqClient } from '../../src/client/mq-client.ts';
import type { OutgoingMessage, SendReceipt } from '../../src/protocol/broker-api.ts';
import { clientOf } from '../../test/interop/helpers/audit.ts';
import { TestCluster, waitFor } from '../../test/interop/helpers/test-cluster.ts';
import { type FillPlan, NODE } from './fill.ts';
import { QUEUE_COUNT, topicOf } from './messages.ts';

/** Long enough for the rebuild of a hundred million entries. */
export const TIMEOUT_MS = 4 * 3_600_000;

export class BenchNode {
  readonly plan: FillPlan;
  readonly cluster: TestCluster;
  readonly client: MqClient;

  private constructor(plan: FillPlan, cluster: TestCluster) {
    this.plan = plan;
    this.cluster = cluster;
    this.client = clientOf(cluster);
  }

  static async plan(plan: FillPlan): Promise<BenchNode> {
    const cluster = await TestCluster.plan({
      nodeCount: 1,
      segmentSizeBytes: plan.segmentSizeBytes,
      readyTimeoutMs: TIMEOUT_MS,
      directoryOf: () => plan.directory,
    });
    await cluster.startNameServer();
    return new BenchNode(plan, cluster);
  }

  get pid(): number {
    return this.cluster.pidOf(NODE);
  }

  /** Resolves when the node is ready. The scrubber is off, because its reads would count. */
  async start(): Promise<void> {
    this.cluster.brokerArgs = ['--retention-hours', '0', '--scrub-rate-bytes', '0'];
    await this.cluster.startNode(NODE);
    const isReady = async () => ((await this.get('/readyz')) === 200 ? true : null);
    await waitFor('the node to be ready', isReady, TIMEOUT_MS);
  }

  async keepFor(hours: number): Promise<void> {
    const setting = { key: 'retention-hours', value: String(hours), isDryRun: false };
    await this.client.askCatalogue({ kind: 'settingPut', ...setting }, {});
  }

  stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    return this.cluster.kill(NODE, signal);
  }

  /** @returns the status code */
  async get(path: string): Promise<number> {
    const response = await fetch(`http://${this.cluster.node(NODE).http}${path}`);
    await response.arrayBuffer();
    return response.status;
  }

  metric(name: string): Promise<number> {
    const ask = async () => (await this.cluster.metrics(NODE))?.get(`mqraft_${name}`) ?? null;
    return waitFor(name, ask, TIMEOUT_MS);
  }

  /** One message with a new id and a key, to a random topic. */
  send(more: Partial<OutgoingMessage> = {}): Promise<readonly SendReceipt[]> {
    const messageId = randomUUID().replaceAll('-', '');
    return this.client.send([
      {
        topic: topicOf(randomInt(QUEUE_COUNT)),
        messageId,
        body: Buffer.alloc(this.plan.bodySizeBytes, 'm'),
        bodyEncoding: 'identity',
        tag: null,
        keys: [messageId.slice(0, 8)],
        userProperties: {},
        bornTimestampMs: Date.now(),
        bornHost: '127.0.0.1:1',
        traceContext: null,
        ...more,
      },
    ]);
  }

  async close(): Promise<void> {
    this.client.close();
    await this.cluster.close();
  }
}

export function printRow(cells: readonly (string | number)[]): void {
  const textOf = (cell: string | number) =>
    cell.toLocaleString('en', { maximumFractionDigits: Number(cell) < 100 ? 2 : 0 });
  console.log(`| ${cells.map(textOf).join(' | ')} |`);
}

export function printHead(titles: readonly string[]): void {
  console.log(`\n| ${titles.join(' | ')} |\n|---|${'---:|'.repeat(titles.length - 1)}`);
}
