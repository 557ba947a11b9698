/** A filter that cannot be used, and where it is wrong. */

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

  /** @param expected what may stand there, as the subject of "is expected" */
  static at(source: string, { at, end }: Place, expected: string): SqlFilterError {
    const before = source.slice(Math.max(0, at - SHOWN_AROUND), at);
    const fault = source.slice(at, Math.min(end, at + SHOWN_MAX));
    const after = source.slice(at + fault.length, at + fault.length + SHOWN_AROUND);
    const shown = `${before}[${fault}]${after}`.replace(/[\p{Cc}\p{Cs}]/gu, ' ');
    return new SqlFilterError(
      `The SQL filter is wrong at character ${at + 1}, "${shown}": ${expected} is expected there.`,
    );
  }
}
