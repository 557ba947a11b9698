/** What a consumer's own code does with a message. */
import { Prng } from '../../prng.ts';
import type { Place, Reader } from '../model/facts.ts';
import type { Delivery, Stamp } from '../model/ledger.ts';
import type { Program } from './program.ts';

export interface Filter {
  readonly type: 'TAG' | 'SQL92';
  readonly expression: string;
  readonly accepts: Reader['accepts'];
}

/** One running consumer. */
export interface Member {
  readonly program: Program;
  readonly kind: { readonly name: string };
  readonly reader: Reader;
  readonly filter: Filter;
  /** Its filter is narrower than that of its group. A classic client then drops the other messages by itself. */
  readonly isNarrow?: true;
  /** The policy of its group. */
  readonly maxAttempts: number;
  /** What it keeps in a file, by queue. */
  readonly localOffsets: Map<string, number>;
  /** Ends the process if the message is one that kills it. */
  meet(delivery: Delivery): void;
}

/** With failing listeners, most messages always fail. */
export const POISON = 'poison';
/** The first message of a queue is finished after those behind it, so a saved offset has something to pass. */
export const SLOW_HEADS = 'slow heads';

const WORK_MS_MAX = 40;
const HEAD_MS = 300;
/** Longer than any invisible time that the consumers ask for. */
const SLOW_MS = 12_000;
/** One message in so many always fails, and one delivery in so many fails once. */
const FAILURE_ODDS = { full: { always: 8, once: 10 }, small: { always: 3, once: 6 } };

export function receive(
  { program, reader }: Member,
  stamp: Stamp,
  place: Place | null,
  askedMs: number,
): Delivery | null {
  const { ledger } = program.world;
  const delivery = ledger.received(reader, stamp, place, askedMs);
  const from =
    place === null
      ? 'its retry topic'
      : `queue ${place.queueId} of ${place.brokerGroup} at ${place.queueOffset}`;
  if (delivery !== null)
    ledger.tell(delivery.send, `${reader.name} (${program.host}) gets it from ${from}`);
  return delivery;
}

export function notePoll({ program, reader }: Member, topic: string, fromMs: number): void {
  program.world.ledger.polls.push({ reader, topic, fromMs, untilMs: program.nowMs });
}

/** Some messages always fail in a group, and others now and then. @returns whether it is consumed */
export async function consume(
  { kind, meet, program }: Member,
  delivery: Delivery,
  mayFail = true,
): Promise<boolean> {
  const { world } = program;
  const { ledger, random } = world;
  const { reader, send } = delivery;
  meet(delivery);
  const isSlow =
    world.has('slow listeners') && !world.isCalm && random.chance(1, world.isSmall ? 3 : 60);
  if (isSlow) world.saw('slow listeners');
  const isHead = world.has(SLOW_HEADS) && delivery.place?.queueOffset === 0;
  await program.sleep(isSlow ? SLOW_MS : random.below(WORK_MS_MAX) + (isHead ? HEAD_MS : 0));
  const odds = world.isSmall ? FAILURE_ODDS.small : FAILURE_ODDS.full;
  const isPoison =
    new Prng(send.amount, `${send.token} ${reader.name}`).chance(1, odds.always) ||
    send.amount === 0 ||
    (world.has(POISON) && send.amount % 4 > 0);
  const fails =
    world.has('failing listeners') && (isPoison || (!world.isCalm && random.chance(1, odds.once)));
  if (fails && mayFail) {
    world.saw('failing listeners');
    ledger.listenerFailed(delivery);
    return false;
  }
  world.saw(kind.name);
  ledger.consumed(delivery);
  return true;
}
