/**
 * Makes topics fixed and moves their queues (ADR-23). Seals and adoptions are the production requests. The placement is kept
 * here, and written into the log of each broker group as its copy of the catalogue.
 */
import type { TopicPlacement } from '../../../src/protocol/requests/placement.ts';
import { encodeCommandRecord } from '../../../src/store/state/features/commands.ts';
import type { BrokerGroup } from '../world/broker-group.ts';
import type { World } from '../world/world.ts';
import type { Operator } from './operator.ts';

const PAUSE_MS = 250;

export interface Move {
  readonly topic: string;
  readonly queueIds: readonly number[];
  readonly from: string;
  readonly to: string;
}

export class Placer {
  readonly placements = new Map<string, TopicPlacement>();
  /** By broker group: until then its copy of the catalogue does not advance. */
  readonly staleUntilMs = new Map<string, number>();
  readonly #world: World;
  readonly #operator: Operator;

  constructor(world: World, operator: Operator) {
    this.#world = world;
    this.#operator = operator;
  }

  /** For a topic that every broker group has, and that has no message yet. */
  async fix(topic: string): Promise<void> {
    const { cluster, ledger } = this.#world;
    const fromMs = ledger.nowMs();
    const fixedCount = cluster.pick().options.log.state.topic(topic)?.queueCount ?? 0;
    const spans = Array.from({ length: fixedCount }, (_, queueId) => {
      return { queueId, epoch: 0, brokerGroup: cluster.pick().options.name, first: 0 };
    });
    const home = cluster.pick().options.name;
    const rest = { orderedCount: 0, closed: [], stopped: [] };
    this.placements.set(topic, { topic, topicId: `${topic}.1`, fixedCount, home, spans, ...rest });
    await Promise.all(cluster.groups.map((group) => this.#copy(topic, group)));
    ledger.fixings.push({ topic, isNew: true, fromMs, untilMs: ledger.nowMs() });
    ledger.tell(null, `${topic} is fixed at ${spans.map(({ brokerGroup }) => brokerGroup)}`);
  }

  /** By epoch. */
  ownersOf(topic: string, queueId: number): readonly string[] {
    const spans = this.placements.get(topic)?.spans ?? [];
    return spans.filter((each) => each.queueId === queueId).map((each) => each.brokerGroup);
  }

  /** One at a time for each topic. */
  async move({ from, queueIds, to, topic }: Move): Promise<void> {
    const { cluster, ledger, spawn } = this.#world;
    const placement = this.placements.get(topic)!;
    const named = { topic, topicId: placement.topicId };
    const what = `the move of ${topic} ${queueIds} from ${from} to ${to}`;
    const queues = queueIds.map((queueId) => {
      return { queueId, epoch: this.ownersOf(topic, queueId).length - 1 };
    });
    ledger.tell(null, `${what} begins`);
    const sealed = await this.#operator.ask({ kind: 'queueSeal', ...named, queues, to }, from);
    const handOvers = sealed?.handOvers ?? [];
    const adopt = { kind: 'queueAdopt', ...named, handOvers, from } as const;
    if (sealed === null || (await this.#operator.ask(adopt, to)) === null)
      return ledger.violate('stuck', `${what} is refused`, null, null);
    const spans = [...placement.spans, ...handOvers.map((each) => ({ ...each, brokerGroup: to }))];
    spans.sort((a, b) => a.queueId - b.queueId || a.epoch - b.epoch);
    this.placements.set(topic, { ...placement, spans });
    ledger.tell(null, `${what} is done at ${handOvers.map(({ first }) => first)}`);
    for (const group of cluster.groups) spawn(() => this.#copy(topic, group));
  }

  async #copy(topic: string, group: BrokerGroup): Promise<void> {
    const { cluster, timeline } = this.#world;
    const here = group.options.name;
    for (; ; await timeline.sleep(PAUSE_MS)) {
      if (timeline.monotonicMs() < (this.staleUntilMs.get(here) ?? 0)) continue;
      const placement = this.placements.get(topic)!;
      const rows = cluster.groups.map(({ options }, at) => {
        const row = { brokerGroup: options.name, number: at + 1, isLeaving: false, heir: '' };
        return encodeCommandRecord({ kind: 'brokerGroupPut', ...row });
      });
      const placed = encodeCommandRecord({ kind: 'placementPut', ...placement, here });
      const records = Buffer.concat([...rows, placed]);
      const outcome = await group.leader?.view.propose({ records, messageRecordAt: [] });
      if (outcome?.kind === 'applied') return;
    }
  }
}
