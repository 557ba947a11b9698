/** What all clients and disks together say of each message: where it is, who sent it, who has seen it. */
import type { Evidence, StoredPlace } from '../history/evidence.ts';
import { isVerb, type Operation, type OperationOf } from '../history/operation.ts';
import { firstOfTriesInDoubt } from './node-retries.ts';

export interface Sending {
  readonly topic: string;
  readonly producer: string;
  readonly sequence: number;
  readonly isOk: boolean;
  readonly isOpen: boolean;
  /** Several producers sent it: nobody's order. */
  readonly isShared: boolean;
}

export interface Seen {
  readonly queueId: number;
  readonly queueOffset: number;
}

export class Sightings {
  readonly sends: readonly OperationOf<'send'>[];
  readonly receives: readonly OperationOf<'receive'>[];
  readonly acks: readonly OperationOf<'ack'>[];
  readonly recalls: readonly OperationOf<'recall'>[];
  readonly sendings = new Map<string, Sending>();
  /** By topic and id: every place that anybody has named. */
  readonly placesOf = new Map<string, Map<string, Seen>>();
  /** By place: every id that anybody has named. */
  readonly idsAt = new Map<string, Set<string>>();
  /** By topic and id: where the log has it, by its receipt. */
  readonly physicalOf = new Map<string, number>();
  readonly received = new Set<string>();
  /** By queue: the highest offset that anybody was given. */
  readonly highest = new Map<string, number>();
  /** Topic and id of the messages that node-retries.ts excuses. `placesOf` has only their first copy. */
  readonly nodeRetriesInDoubt = new Set<string>();

  constructor(operations: readonly Operation[], stored: readonly StoredPlace[] = []) {
    this.sends = operations.filter(isVerb('send'));
    this.receives = operations.filter(isVerb('receive')).filter(({ outcome }) => outcome === 'ok');
    this.acks = operations.filter(isVerb('ack'));
    this.recalls = operations.filter(isVerb('recall')).filter(({ outcome }) => outcome !== 'fail');
    for (const send of this.sends) this.#noteSend(send);
    for (const { action } of this.recalls) {
      const name = `${action.topic} ${action.id}`;
      const sending = this.sendings.get(name);
      // It may come or not: who says which is the checker of times.
      if (sending !== undefined) this.sendings.set(name, { ...sending, isOk: false, isOpen: true });
    }
    for (const { action } of this.receives) {
      for (const { id, queueId, queueOffset } of action.deliveries) {
        this.received.add(`${action.topic} ${id}`);
        this.#notePlace(action.topic, id, queueId, queueOffset);
        const queue = `${action.topic} ${queueId}`;
        this.highest.set(queue, Math.max(this.highest.get(queue) ?? -1, queueOffset));
      }
    }
    for (const { topic, id, queueId, queueOffset } of stored) {
      // Such topics are deleted and made again: their places are used again.
      if (!topic.startsWith('admin-')) this.#notePlace(topic, id, queueId, queueOffset);
    }
    for (const send of this.sends) if (send.workload === 'classic') this.#excuseOpenTries(send);
  }

  static of(evidence: Evidence): Sightings {
    const sightings = new Sightings(evidence.operations, evidence.places);
    for (const send of sightings.sends) sightings.#excuseNodeRetries(send, evidence);
    return sightings;
  }

  #noteSend({ action, outcome }: OperationOf<'send'>): void {
    const { topic, producer } = action;
    for (const { id, sequence } of action.messages) {
      const name = `${topic} ${id}`;
      const before = this.sendings.get(name);
      this.sendings.set(name, {
        topic,
        producer,
        sequence,
        isOk: outcome === 'ok' || (before?.isOk ?? false),
        isOpen: outcome === 'info' || (before?.isOpen ?? false),
        isShared: before !== undefined,
      });
    }
    if (outcome !== 'ok') return;
    for (const { id, queueId, queueOffset, physicalOffset } of action.receipts) {
      this.#notePlace(topic, id, queueId, queueOffset);
      this.physicalOf.set(`${topic} ${id}`, physicalOffset);
    }
  }

  /**
   * Each classic try whose outcome is open may have stored a copy (docs/messages.md#classic-clients). The place of the
   * receipt was noted first, and stands for the message.
   */
  #excuseOpenTries({ action, openTryCount = 0, outcome }: OperationOf<'send'>): void {
    const spareCount = outcome === 'ok' ? openTryCount : openTryCount - 1;
    for (const { id } of action.messages) {
      const places = this.placesOf.get(`${action.topic} ${id}`);
      for (const place of [...(places?.keys() ?? [])].slice(1, 1 + spareCount))
        places?.delete(place);
    }
  }

  #excuseNodeRetries(send: OperationOf<'send'>, evidence: Evidence): void {
    const name = `${send.action.topic} ${send.action.messages[0]?.id}`;
    const first = firstOfTriesInDoubt(send, this.placesOf.get(name)?.size ?? 0, evidence);
    if (first === null) return;
    this.nodeRetriesInDoubt.add(name);
    this.placesOf.delete(name);
    this.#notePlace(first.topic, first.id, first.queueId, first.queueOffset);
  }

  #notePlace(topic: string, id: string, queueId: number, queueOffset: number): void {
    // The official client does not tell places.
    if (queueOffset < 0) return;
    const name = `${topic} ${id}`;
    const places = this.placesOf.get(name) ?? new Map<string, Seen>();
    places.set(`${queueId}@${queueOffset}`, { queueId, queueOffset });
    this.placesOf.set(name, places);
    const at = `${topic} ${queueId}@${queueOffset}`;
    this.idsAt.set(at, (this.idsAt.get(at) ?? new Set()).add(id));
  }
}

/** Physical offset from which on the group has promised to keep everything. */
export function keptFrom({ replicas }: Evidence): number {
  return Math.max(0, ...replicas.map(({ logStart }) => logStart.physicalOffset));
}
