/** Runs commands against real brokers in memory, one for each broker group. */

import type { CliEnvironment } from '../../src/cli/invocation/environment.ts';
import { MqClient } from '../../src/client/mq-client.ts';
import { NodeDirectory } from '../../src/client/node-directory.ts';
import {
  BrokerError,
  type BrokerReply,
  type BrokerRequest,
} from '../../src/protocol/broker-api.ts';
import type { Fixture } from '../broker/broker-fixture.ts';
import { aGroupRoute, MemoryNameServer } from './memory-cluster.ts';
import { answered, failed, MemoryTerminal, reportOf } from './memory-environment.ts';
import type { MemoryNodes } from './memory-messaging.ts';

export class ClusterTerminal extends MemoryTerminal {
  /** An answer in place of the broker's; null: none. */
  intercept: (request: BrokerRequest) => Promise<BrokerReply> | BrokerReply | null = () => null;
  readonly #brokers: readonly Fixture[];

  /** The broker groups are named b0, b1 and so on. */
  constructor(...brokers: readonly Fixture[]) {
    super((_, address) => reportOf(address));
    this.#brokers = brokers;
    this.idDigits = 32;
  }

  /** The outputs hold only what this command prints. */
  override run(...args: readonly string[]): Promise<number> {
    this.stdout.text = '';
    this.stderr.text = '';
    return super.run(...args);
  }

  protected override nodes(): MemoryNodes {
    const { clock } = this;
    const routes = this.#brokers.map((_, i) => ({ ...aGroupRoute([`n${i}`]), group: `b${i}` }));
    const directory = new NodeDirectory({
      nameServers: [new MemoryNameServer('names:1', routes)],
      endpoints: [],
      clock,
    });
    const connect = (address: string) => ({
      call: ({ request }: { readonly request: BrokerRequest }) =>
        this.#answer(Number(address[1]), request),
      close: () => {},
    });
    return { directory, connect, clock };
  }

  override environment(): CliEnvironment {
    const nodes = this.nodes();
    return {
      ...super.environment(),
      openClient: (_, timeoutMs) => new MqClient({ ...nodes, timeoutMs }),
    };
  }

  async #answer(index: number, request: BrokerRequest): Promise<BrokerReply> {
    const context = { remainingMs: 60_000, signal: new AbortController().signal, isRetry: false };
    try {
      // The broker's clock stands still, so a poll waits on the terminal's.
      if (request.kind === 'receive')
        await new Promise<void>((resolve) => this.clock.setTimer(request.waitMs, resolve));
      const now = request.kind === 'receive' ? { ...request, waitMs: 0 } : request;
      return (
        (await this.intercept(now)) ??
        answered(await this.#brokers[index]!.broker.serve(now, context))
      );
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      return failed(error.code, error.message);
    }
  }
}
