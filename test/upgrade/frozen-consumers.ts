/** The gRPC consumers of frozen clusters. The same ones meet the release, and later this build. */
import { equal } from 'node:assert/strict';
import type { WireMessage } from '../../src/protocol/grpc-v2/types.ts';
import type { Answer, RawClient } from '../grpc/raw-client.ts';
import type { Owner } from '../interop/helpers/owner.ts';
import {
  CODE_NOTHING_FOUND,
  CODE_OK,
  pollOnce,
  pollRequest,
  rawClient,
} from '../interop/helpers/raw-calls.ts';
import { GRPC_OF_A } from './frozen-cluster.ts';

/** More than a member may hold of messages that have seen two crashes. */
export const JOB_COUNT = 96;
const POLL_MS = 20_000;

/** A simple consumer of `jobs` that acknowledges nothing by itself. */
export class Worker {
  readonly client: RawClient;
  readonly #group: string;

  constructor(owner: Owner, group: string, name: string) {
    this.client = rawClient(owner, GRPC_OF_A, `${group}-${name}`);
    this.#group = group;
  }

  /** Waits for `countMin` jobs, and then takes whatever else it can get at once. */
  async take(countMin: number, invisibleSeconds: number): Promise<readonly WireMessage[]> {
    const held: WireMessage[] = [];
    while (held.length < JOB_COUNT) {
      const waitMs = held.length < countMin ? POLL_MS : 0;
      const request = pollRequest('jobs', this.#group, { waitMs, invisibleSeconds });
      const { code, messages, sentence } = await pollOnce(this.client, request);
      if (waitMs === 0 && code === CODE_NOTHING_FOUND) break;
      equal(code, CODE_OK, sentence);
      held.push(...messages);
    }
    return held;
  }

  /** Ends with all that it holds. The broker treats that like a crash. */
  async vanish(): Promise<void> {
    const { status } = await this.client.call<Answer>('notifyClientTermination', {
      group: { name: this.#group },
    });
    equal(status?.code, CODE_OK, status?.message);
  }
}

interface Pulled extends Answer {
  readonly nextOffset?: number | null;
}

/** A member that pulls `pulled`, a message at a time. */
export class Puller {
  readonly #client: RawClient;
  readonly #queue: object;

  constructor(owner: Owner, group: string, name: string) {
    this.#client = rawClient(owner, GRPC_OF_A, name);
    this.#queue = { group: { name: group }, messageQueue: { topic: { name: 'pulled' }, id: 0 } };
  }

  /** @returns where the answer tells it to go on */
  async pull(offset: number): Promise<number | null> {
    const request = { ...this.#queue, offset, batchSize: 1 };
    return (await this.#client.collect<Pulled>('pullMessage', request)).at(-1)?.nextOffset ?? null;
  }

  /** @returns whether the offset was accepted */
  async save(offset: number): Promise<boolean> {
    const { status } = await this.#client.call<Answer>('updateOffset', { ...this.#queue, offset });
    return status?.code === CODE_OK;
  }
}
