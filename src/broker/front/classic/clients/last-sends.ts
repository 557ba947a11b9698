/**
 * What a connection remembers of its latest sends (../repeated-sends.ts).
 *
 * This recognises an object that is sent again sooner than a library retries. The leader cannot tell two sends of one
 * millisecond apart, and would decide about a loop of them one at a time. A send that is recognised by mistake is stored
 * as usual, but its retry is stored again.
 */
import { crc32 } from '../../../../base/crc32.ts';
import { CLASSIC_REPEATS as LIMITS } from '../../../common/limits/produce.ts';

/** The words of a slot. The body is read only when its id comes again, so `bodyCrc` is 0 after the first send. */
const SLOT = { key: 0, bornMs: 1, bodyCrc: 2, length: 3 } as const;
/** 2^32 divided by the golden ratio, which spreads successive salts. */
const SALT_STEP = 0x9e37_79b1;

/**
 * `twin`: the second send of an id, in the millisecond of the first. `repeat`: a later one, which is no retry. The leader
 * sees the second, so that its log shows that the object is sent on purpose.
 */
export type Sight = 'other' | 'twin' | 'repeat';

/**
 * One table serves all connections of a node. A send replaces the earlier send in its slot.
 *
 * Invariant: the table has a fixed size, and connections are told apart only by their salts.
 */
export class SendSlots {
  readonly words = new Int32Array(LIMITS.latestSendsMax * SLOT.length);
  #salt = 0;

  newSalt(): number {
    this.#salt = (this.#salt + SALT_STEP) | 0;
    return this.#salt;
  }
}

/** Invariant: sends are keyed with `#salt`, so a new salt forgets them all without touching the table. */
export class LastSends {
  /** Rises with each send whose id differs from that of the previous send. */
  sequence = 0;
  readonly #slots: SendSlots;
  #salt: number;
  #lastIdCrc = 0;

  constructor(slots: SendSlots) {
    this.#slots = slots;
    this.#salt = slots.newSalt();
  }

  add(idCrc: number, bornTimestampMs: number, body: Uint8Array): Sight {
    if (idCrc !== this.#lastIdCrc) this.sequence++;
    this.#lastIdCrc = idCrc;
    const { words } = this.#slots;
    const key = idCrc ^ this.#salt;
    const at = (key & (LIMITS.latestSendsMax - 1)) * SLOT.length;
    const gapMs = Math.abs((bornTimestampMs - words[at + SLOT.bornMs]!) | 0); // within the slots
    const isQuick = words[at + SLOT.key] === key && gapMs < LIMITS.patienceMs;
    const bodyCrc = isQuick ? crc32(body) | 1 : 0;
    const before = words[at + SLOT.bodyCrc];
    words[at + SLOT.key] = key;
    words[at + SLOT.bornMs] = bornTimestampMs;
    words[at + SLOT.bodyCrc] = bodyCrc;
    if (!isQuick) return 'other';
    if (before === 0) return gapMs === 0 ? 'twin' : 'other';
    return gapMs === 0 || before === bodyCrc ? 'repeat' : 'other';
  }

  /** After a failure, any remembered send may be retried at once. */
  clear(): void {
    this.#salt = this.#slots.newSalt();
  }
}
