/** The end of a range of times, as people write it. */
import { DAY_MS, MINUTE_MS, SECOND_MS } from './durations.ts';
import { parseTime } from './quantities.ts';

/**
 * A range includes the whole day, minute or second that its end names.
 *
 * @returns the distance from the first millisecond of that to its last; 0 if the text is no date
 */
export function restOfNamedMs(text: string): number {
  if (parseTime(text) === null) return 0;
  const clock = /\d\d:\d\d(:\d\d(\.)?)?/.exec(text.normalize('NFKC'));
  if (clock?.[2] !== undefined) return 0;
  return (clock === null ? DAY_MS : clock[1] === undefined ? MINUTE_MS : SECOND_MS) - 1;
}
