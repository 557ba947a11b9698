/**
 * Requests drawn from their declarations. A text whose field has no list here is any name of the scene, so that a new
 * field is tried with the topics, groups, handles and ids of both tenants.
 */

import { ByteBuilder } from '../../src/base/byte-builder.ts';
import { viewOf } from '../../src/base/bytes.ts';
import { intBelow, type RandomSource } from '../../src/base/random-source.ts';
import type { BrokerRequest } from '../../src/broker/common/broker-api.ts';
import { draftsOf } from '../../src/broker/common/drafts.ts';
import { draftHeadOf, draftSizeOf, writeDraft } from '../../src/protocol/message-draft.ts';
import type { AnyMessage, RequestForm } from '../../src/protocol/requests/define-request.ts';
import { UNUSED_MS_MIN } from '../../src/protocol/requests/unused-groups.ts';
import type { FieldType } from '../../src/protocol/wire/record-fields.ts';
import { outgoing } from './broker-fixture.ts';
import { bodyOf } from './bundle-scene.ts';
import { type Names, TENANTS } from './tenant-scene.ts';

export type Form = RequestForm<AnyMessage, AnyMessage>;

export const ABSENT_GROUP = 'absent';
const GROUPS = TENANTS.map(({ group }) => group);
const PLAIN_TOPICS = TENANTS.map(({ topic }) => topic);
const RESERVED_TOPICS = TENANTS.flatMap(({ group, topic }) => [
  `%RETRY%${group}`,
  `%DLQ%${group}`,
  `%LITE%${topic}`,
]);

export class RequestDrawer {
  readonly #random: RandomSource;
  readonly #names: Names;
  readonly #byName: Readonly<Record<string, () => unknown>>;

  constructor(random: RandomSource, names: Names) {
    this.#random = random;
    this.#names = names;
    const message = () => outgoing({ topic: this.#topic() });
    const handle = () => this.#one(names.handles);
    this.#byName = {
      topic: () => this.#topic(),
      topics: () => [this.#topic()],
      group: () => this.#one(GROUPS),
      handle,
      transactionId: handle,
      handles: () => [handle()],
      messages: () => [message()],
      copy: message,
      sends: () => [{ count: 1, isClassic: false, isOrdered: false, firstChecks: [] }],
      drafts: () =>
        this.#one([this.#draft(), draftsOf({ messages: [message()] })?.drafts ?? this.#draft()]),
      filter: () => ({ tags: [] }),
      liteTopics: () => ['a'],
      cursor: () => undefined,
      queueId: () => 0,
      waitMs: () => 0,
      unusedForMs: () => UNUSED_MS_MIN,
      invisibleMs: () => 30_000,
      // The delays are valid only together.
      firstDelayMs: () => 0,
      lastDelayMs: () => 0,
      toMs: () => Number.MAX_SAFE_INTEGER,
      id: () => this.#one(['', this.#one(names.ids), handle()]),
      to: () => ({ kind: this.#one(['earliest', 'latest']) }),
    };
  }

  draw({ kind, fields }: Form): BrokerRequest {
    const values = Object.entries(fields).map(([name, { type }]) => [
      name,
      this.#valueOf(name, type),
    ]);
    // The plain sends of the classic port have no `sends`.
    if (kind === 'sendDrafts' && this.#one([true, false])) values.push(['sends', []]);
    // The topics of the parts need not be among those that the request names.
    if (kind === 'sendBundle') {
      const body = bodyOf([{ topic: this.#topic(), body: 'part' }]);
      values.push(['messages', [outgoing({ topic: '%BUNDLE%', body })]]);
    }
    // The groups of the scene are in use, so only this one is not refused.
    if (kind === 'groupPrune' && this.#one([true, false])) values.push(['group', ABSENT_GROUP]);
    // Their `to` is a list of broker groups, and the scene has one group, in which only a rebalance can be planned.
    if ('makesFixed' in fields)
      values.push(['to', []], ['action', this.#one(['move', 'rebalance'])]);
    return { ...Object.fromEntries(values), kind };
  }

  #valueOf(name: string, type: FieldType<unknown>): unknown {
    const mayLack = type.isOptional === true || type.absent === null;
    if (mayLack && this.#one([true, false])) return type.absent;
    const known = this.#byName[name];
    if (known !== undefined) return known();
    if (type.name === 'u32 list') return [0];
    const [, listOf, member = ''] = /^(list of )?(.*?)( or none)?$/.exec(type.name) ?? [];
    const value = this.#ofType(member);
    // The test fails if a request is never answered for that.
    if (value === undefined) return mayLack ? type.absent : (type.absent ?? {});
    return listOf === undefined ? value : [value];
  }

  #ofType(name: string): unknown {
    const { handles, ids, offsets } = this.#names;
    if (name === 'text')
      return this.#one(this.#one([PLAIN_TOPICS, [this.#topic()], GROUPS, handles, ids]));
    if (name === 'physical offset') return this.#one(offsets);
    if (name === 'bool') return this.#one([true, false]);
    if (name === 'queue offset') return this.#one([0, 0, 1, 2]);
    if (name === 'u32' || name === 'u64') return this.#one([0, 1, 6]);
    return /^\w+(\/\w+)+$/.test(name) ? this.#one(name.split('/')) : undefined;
  }

  #topic(): string {
    return this.#one(this.#one([PLAIN_TOPICS, PLAIN_TOPICS, RESERVED_TOPICS]));
  }

  /** Its topic need not be among those that the request names. */
  #draft(): Uint8Array {
    const { body, bornHost, bornTimestampMs, messageId } = outgoing();
    const added = new ByteBuilder().text(`UNIQ_KEY\x01${messageId}\x02`);
    const properties = { view: added.view, from: 0, to: 0 };
    const head = draftHeadOf(bornHost);
    const topic = this.#topic();
    const parts = { head, queueId: 0, bornTimestampMs, body, bodyCrc: 0, topic, properties, added };
    const bytes = new Uint8Array(draftSizeOf(parts));
    writeDraft(bytes, viewOf(bytes), 0, parts);
    return bytes;
  }

  #one<T>(values: readonly T[]): T {
    return values[intBelow(this.#random, values.length)]!; // below the length
  }
}
