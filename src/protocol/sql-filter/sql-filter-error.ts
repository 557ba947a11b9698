/** A filter that cannot be used, and where it is wrong. */
import { type Worded, worded } from '../failures/reasons.ts';

/** Characters on each side of the fault that the message shows. */
const SHOWN_AROUND = 24;
/** Characters of the fault itself that the message shows. */
const SHOWN_MAX = 40;

/** A part of the text of a filter. */
export interface Place {
  readonly at: number;
  /** One past its last character. */
  readonly end: number;
}

export class SqlFilterError extends Error {
  override readonly name = 'SqlFilterError';
  readonly reason: Worded['reason'];

  constructor({ message, reason }: Worded) {
    super(message);
    this.reason = reason;
  }

  /** @param expected what may stand there, as the subject of "is expected" */
  static at(source: string, { at, end }: Place, expected: Worded): SqlFilterError {
    const before = source.slice(Math.max(0, at - SHOWN_AROUND), at);
    const fault = source.slice(at, Math.min(end, at + SHOWN_MAX));
    const after = source.slice(at + fault.length, at + fault.length + SHOWN_AROUND);
    const shown = `${before}[${fault}]${after}`.replace(/[\p{Cc}\p{Cs}]/gu, ' ');
    return new SqlFilterError(worded('sqlWrong', { position: at + 1, shown, expected }));
  }
}
