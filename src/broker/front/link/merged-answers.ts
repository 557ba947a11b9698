/** One answer about the clients of a node, from those of its own process and of its front processes. */
import { unreachable } from '../../../base/assert.ts';
import type { AccessRefusal, AnswerTo, BrokerResponse } from '../../common/broker-api.ts';
import { joinClientLists, silentList } from '../../common/client-list.ts';
import type { AskFront, FrontRequest } from '../../common/front-requests.ts';
import { CLIENT_LIST } from '../../common/limits.ts';
import { ACCESS_LIMITS } from '../access/limits.ts';

/** null: the process did not answer. */
export type AskProcess = <R extends FrontRequest>(request: R) => Promise<AnswerTo<R> | null>;

type Kind<K extends FrontRequest['kind']> = Extract<FrontRequest, { readonly kind: K }>;

export class MergedAnswers {
  readonly #own: AskFront;
  readonly #fronts: () => readonly AskProcess[];
  #turn = 0;

  /** @param fronts the fronts that are serving now */
  constructor(own: AskFront, fronts: () => readonly AskProcess[]) {
    this.#own = own;
    this.#fronts = fronts;
  }

  // Each case below returns the answer declared for its request.
  readonly answer: AskFront = <R extends FrontRequest>(request: R) =>
    this.#answer(request) as Promise<AnswerTo<R>>;

  async #answer(request: FrontRequest): Promise<BrokerResponse> {
    switch (request.kind) {
      case 'transactionProducers':
        return this.#producers(request);
      case 'transactionCheck':
        return { kind: 'transactionChecked', isAsked: await this.#check(request) };
      case 'nodeConsumers': {
        const all = await this.#all(request);
        const consumers = all.flatMap((each) => each.consumers);
        return { kind: 'nodeConsumers', consumers, groups: all.flatMap(({ groups }) => groups) };
      }
      case 'clientList': {
        const all = await Promise.all([this.#own, ...this.#fronts()].map((ask) => ask(request)));
        const lists = all.map((list) => list ?? silentList(''));
        return joinClientLists(lists, CLIENT_LIST.perNodeMax);
      }
      case 'liteLost':
        return { kind: 'liteLossTold', isTold: (await this.#all(request)).some((a) => a.isTold) };
      case 'frontRelays': {
        const relays = (await this.#all(request)).flatMap((each) => each.relays);
        return { kind: 'frontRelays', relays };
      }
      case 'accessReport':
        return this.#accessReport(request);
      // The node keeps the classic port, the audit trail and the slots of connections.
      case 'reply':
      case 'receiptHeard':
      case 'auditSearch':
      case 'quotaList':
        return this.#own(request);
      default:
        return unreachable(request);
    }
  }

  /** The node's own answer comes first. */
  async #all<R extends FrontRequest>(request: R): Promise<[AnswerTo<R>, ...AnswerTo<R>[]]> {
    const asked = Promise.all(this.#fronts().map((ask) => ask(request)));
    const [own, others] = await Promise.all([this.#own(request), asked]);
    return [own, ...others.filter((answer) => answer !== null)];
  }

  async #producers(request: Kind<'transactionProducers'>): Promise<BrokerResponse> {
    const all = await this.#all(request);
    const found = all.flatMap(({ topics }) => topics);
    const provenLast = found.toSorted((a, b) => Number(a.isProven) - Number(b.isProven));
    const topics = [...new Map(provenLast.map((each) => [each.topic, each])).values()];
    return { ...all[0], topics };
  }

  /** Any producer may lack a checker, so the processes take turns. */
  async #check(request: Kind<'transactionCheck'>): Promise<boolean> {
    // Only classic transactions have a producer group.
    const asks = request.message.producerGroup === undefined ? this.#fronts() : [this.#own];
    const first = this.#turn++ % Math.max(1, asks.length);
    for (const ask of [...asks.slice(first), ...asks.slice(0, first)]) {
      if ((await ask(request))?.isAsked === true) return true;
    }
    return false;
  }

  async #accessReport(request: Kind<'accessReport'>): Promise<BrokerResponse> {
    const all = await this.#all(request);
    const refusals = newestFirst<AccessRefusal>(
      all.flatMap((each) => each.refusals),
      ({ user, from, request, sentence }) => `${user} ${from} ${request} ${sentence}`,
      (newer, older) => ({ ...newer, count: newer.count + older.count }),
    );
    const uses = newestFirst(
      all.flatMap((each) => each.oldSecretUses),
      ({ user, from }) => `${user} ${from}`,
      (newer) => newer,
    );
    return {
      ...all[0],
      refusals: refusals.slice(0, ACCESS_LIMITS.refusalsKeptMax),
      oldSecretUses: uses.slice(0, ACCESS_LIMITS.oldSecretUsesMax),
    };
  }
}

function newestFirst<Line extends { readonly lastAtMs: number }>(
  lines: readonly Line[],
  keyOf: (line: Line) => string,
  join: (newer: Line, older: Line) => Line,
): readonly Line[] {
  const joined = new Map<string, Line>();
  for (const line of lines.toSorted((a, b) => b.lastAtMs - a.lastAtMs)) {
    const newer = joined.get(keyOf(line));
    joined.set(keyOf(line), newer === undefined ? line : join(newer, line));
  }
  return [...joined.values()];
}
