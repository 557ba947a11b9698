/** A consumer group of the application, with the processes that its members run in. */
import type { Delivery, Reader } from '../model/facts.ts';
import type { World } from '../world/world.ts';
import type { Filter, Member } from './application.ts';
import { Program } from './program.ts';

export interface ConsumerKind {
  readonly name: string;
  /** Classic members of one group are all of one kind. */
  readonly port: 'classic' | 'grpc';
  readonly keepsOffsets: boolean;
  /** It gets one message of a queue at a time. */
  readonly holdsQueues?: true;
  /** Its groups have members of no other kind. */
  readonly alone?: 'broadcasting' | 'lite' | 'single';
  start(member: Member): void;
}

const RESTART_MS = 2_000;
const EVERYTHING: Filter = { type: 'TAG', expression: '*', accepts: () => true };
const FILTERS: readonly Filter[] = [
  ...[EVERYTHING, EVERYTHING],
  { type: 'TAG', expression: 'a || b', accepts: ({ tag }) => tag !== 'c' },
  { type: 'SQL92', expression: 'amount < 70', accepts: ({ amount }) => amount < 70 },
];

/**
 * A member that has got a message is joined by one with a narrower filter, as in a rolling deployment. That one stops when
 * the first stops or is suspended, so a member that wants the other messages is always there.
 */
export const NARROW_MEMBERS = 'narrow members';

function narrowed({ accepts, expression, type }: Filter): Filter {
  if (type === 'TAG') return { type, expression: 'a', accepts: ({ tag }) => tag === 'a' };
  return {
    type,
    expression: `${expression} AND TAGS = 'a'`,
    accepts: (contents) => accepts(contents) && contents.tag === 'a',
  };
}

/** A member, whether it runs or not. */
export interface Seat extends Pick<Member, 'reader' | 'localOffsets'> {
  readonly kind: ConsumerKind;
  readonly host: string;
  program: Program | null;
}

export class ConsumerGroup {
  readonly name: string;
  readonly seats: readonly Seat[];
  /** Of the first member; only broadcasting members have one each. */
  readonly reader: Reader;
  readonly maxAttempts: number;
  readonly deadLetterTopic: string;
  /** An operator works on it, and nobody else starts its members. */
  isClosed = false;
  /** Decides whether a message kills the member that meets it. */
  kills: ((delivery: Delivery, program: Program) => boolean) | null = null;
  readonly #world: World;
  readonly #filter: Filter;
  readonly #narrow = new Map<Seat, Program>();

  /** @param topics it reads all of these, without a filter. Left out: chance decides */
  constructor(
    world: World,
    number: number,
    kinds: readonly ConsumerKind[],
    topics?: readonly string[],
  ) {
    const { ledger, random } = world;
    const alone = kinds[0]?.alone;
    this.#world = world;
    this.name = `g${number}-${[...new Set(kinds.map(({ name }) => name))].join('_').replaceAll(' ', '-')}`;
    this.#filter =
      alone === 'lite' || topics !== undefined || (world.isSmall && random.chance(3, 4))
        ? EVERYTHING
        : random.pick(FILTERS);
    this.maxAttempts = 1 + random.below(world.isSmall ? 2 : 4);
    this.deadLetterTopic = random.chance(1, 2) ? 'graves' : '';
    // A failover may lose the record of a start, as it may lose a message.
    const hasSetting =
      world.has('start settings') && !world.has('site lost') && kinds.some(isPuller);
    const start = hasSetting
      ? random.pick(['last', 'last', 'time', undefined] as const)
      : undefined;
    if (start !== undefined) world.saw('start settings');
    this.reader = {
      ...(start !== undefined && { start }),
      name: this.name,
      group: this.name,
      accepts: (contents) =>
        (contents.addressee ?? this.name) === this.name && this.#filter.accepts(contents),
      topics:
        topics ??
        (alone !== 'lite' && random.chance(1, 3) ? world.topics : [random.pick(world.topics)]),
      isLite: alone === 'lite',
      isBroadcasting: alone === 'broadcasting',
      acknowledgesEach: kinds.every(({ keepsOffsets }) => !keepsOffsets),
      order: orderOf(kinds),
    };
    this.seats = kinds.map((kind, at) => ({
      kind,
      host: `10.1.${number}.${at}`,
      program: null,
      localOffsets: new Map(),
      reader:
        at > 0 && alone === 'broadcasting'
          ? { ...this.reader, name: `${this.name}/${at}` }
          : this.reader,
    }));
    ledger.readers.push(...new Set(this.seats.map(({ reader }) => reader)));
  }

  start(seat: Seat): void {
    if (seat.program !== null) return;
    const program = new Program(
      this.#world,
      seat.host,
      undefined,
      this.reader.isBroadcasting ? 'DEFAULT' : undefined,
    );
    seat.program = program;
    this.#world.ledger.tell(
      null,
      `${this.name} starts ${seat.host} (${seat.kind.name}) for ${this.reader.topics}`,
    );
    const { maxAttempts } = this;
    const meet = (delivery: Delivery) => {
      if (!program.isAlive) return;
      if (this.kills?.(delivery, program) !== true) return this.#startNarrow(seat);
      this.stop(seat);
      this.#restart(seat);
    };
    seat.kind.start({ ...seat, program, filter: this.#filter, maxAttempts, meet });
  }

  #startNarrow(seat: Seat): void {
    const { has, ledger, saw } = this.#world;
    if (seat.program?.isSuspended !== false) return;
    if (!has(NARROW_MEMBERS) || seat.kind.alone !== undefined || this.#narrow.has(seat)) return;
    const program = new Program(this.#world, seat.host.replace('10.1.', '10.0.'));
    this.#narrow.set(seat, program);
    seat.program.onSuspend = () => this.#stopNarrow(seat);
    ledger.tell(
      null,
      `${this.name} starts ${program.host} (${seat.kind.name}) with a narrow filter`,
    );
    saw(NARROW_MEMBERS);
    const own = { program, filter: narrowed(this.#filter), isNarrow: true } as const;
    seat.kind.start({ ...seat, ...own, maxAttempts: this.maxAttempts, meet: () => {} });
  }

  #stopNarrow(seat: Seat): void {
    this.#narrow.get(seat)?.kill();
    this.#narrow.delete(seat);
  }

  #restart(seat: Seat): void {
    this.#world.timeline.setTimer(RESTART_MS, () =>
      this.isClosed ? this.#restart(seat) : this.start(seat),
    );
  }

  stop(seat: Seat): void {
    if (seat.program !== null) this.#world.ledger.tell(null, `${this.name} loses ${seat.host}`);
    this.#stopNarrow(seat);
    seat.program?.kill();
    seat.program = null;
  }
}

function orderOf(kinds: readonly ConsumerKind[]): Reader['order'] {
  if (kinds.every(({ keepsOffsets }) => keepsOffsets)) return 'offsets';
  if (kinds.some(({ keepsOffsets }) => keepsOffsets)) return null;
  return kinds.every(({ holdsQueues }) => holdsQueues) ? 'queues' : 'messageGroups';
}

function isPuller({ keepsOffsets, port }: ConsumerKind): boolean {
  return keepsOffsets && port === 'classic';
}
