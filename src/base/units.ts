/**
 * Branded numbers. A brand costs nothing at run time and prevents mistakes such as using a queue offset as a physical
 * offset.
 *
 * All are safe integers (below 2^53): 8 PiB of log, or 285 years of entries at one million per second. Only the
 * constructors below and the byte decoders create them.
 */
import { assert, fail } from './assert.ts';

declare const unit: unique symbol;
type Unit<Name extends string> = number & { readonly [unit]: Name };

/** Raft epoch with at most one leader. 0 is "before the first election". */
export type Term = Unit<'Term'>;
/** Position of an entry in the Raft log; the first is 1, 0 is "before the first". */
export type LogIndex = Unit<'LogIndex'>;
/** Byte position in the whole commit log, segment headers included. */
export type PhysicalOffset = Unit<'PhysicalOffset'>;
/** Number of a message in its queue; the first is 0. */
export type QueueOffset = Unit<'QueueOffset'>;

declare const side: unique symbol;
/** An unbranded offset is assignable to both kinds, so only code that produces or consumes offsets needs the brand. */
export type Local<N extends number = number> = N & { readonly [side]?: 'local' };
export type Shown<N extends number = number> = N & { readonly [side]?: 'shown' };
/** A queue offset as one broker group stores it. `ShownQueue` translates between the two. */
export type LocalOffset = Local<QueueOffset>;
/** A queue offset as clients see it, which differs after a move or a failover. */
export type ShownOffset = Shown<QueueOffset>;
/** The same request or answer inside a broker group. */
export type WithLocalOffsets<T> = { [K in keyof T]: T[K] extends QueueOffset ? LocalOffset : T[K] };

/** Name of one replica, such as `n1`. It is never reused within a group. */
export type NodeId = string & { readonly [unit]: 'NodeId' };

function checked(value: number): number {
  if (!Number.isSafeInteger(value)) fail('a unit is a safe integer', { value });
  if (value < 0) fail('a unit is not negative', { value });
  return value;
}

export const Term = (value: number): Term => checked(value) as Term;
export const LogIndex = (value: number): LogIndex => checked(value) as LogIndex;
export const PhysicalOffset = (value: number): PhysicalOffset => checked(value) as PhysicalOffset;
export const QueueOffset = (value: number): QueueOffset => checked(value) as QueueOffset;

/** `NodeId()` asserts this rule, so a text from outside the process must be tested first. */
export const NODE_ID = /^[A-Za-z0-9_-]{1,64}$/;

export function NodeId(value: string): NodeId {
  assert(NODE_ID.test(value), 'a node id is a short plain word', () => ({ value }));
  return value as NodeId;
}

/** Moves a value by a distance, keeping its unit. */
export function advance<U extends Unit<string>>(from: U, by: number): U {
  return checked(from + by) as U;
}
