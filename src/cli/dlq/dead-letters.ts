/** Parses a selection of dead letters, and fetches them page by page. */

import { QueueOffset } from '../../base/units.ts';
import type { DeadLetter } from '../../protocol/broker-api.ts';
import { offsetBefore } from '../../protocol/fork-offsets.ts';
import { usageError } from '../invocation/cli-error.ts';
import { inEachGroup, SEQUENTIAL } from '../invocation/each-group.ts';
import type { Invocation } from '../invocation/invocation.ts';

const PER_PAGE = 64;

/** Dead-letter numbers; `to` is exclusive. */
export interface LetterRange {
  readonly from: QueueOffset;
  readonly to: QueueOffset;
}

export interface LetterChoice {
  readonly ranges: readonly LetterRange[];
  readonly ids: ReadonlySet<string>;
  /** Numbers and ids that were given one by one. A missing one is reported. */
  readonly names: ReadonlySet<string>;
  readonly isEmpty: boolean;
}

/** `7`, `3-12`, `3..12`; anything else is the id of a message. */
export function parseLetters(texts: readonly string[]): LetterChoice {
  const ranges: LetterRange[] = [];
  const ids = new Set<string>();
  const names = new Set<string>();
  for (const text of texts.flatMap((each) => each.split(','))) {
    const word = text.trim();
    const [, first, last = first] = /^(\d{1,15})(?:(?:-|\.\.)(\d{1,15}))?$/.exec(word) ?? [];
    if (word === '') continue;
    if (first === last) names.add(first === undefined ? word : String(Number(first)));
    if (first === undefined) {
      ids.add(word);
      continue;
    }
    const [from, to] = [QueueOffset(Number(first)), QueueOffset(Number(last) + 1)];
    if (from >= to) throw usageError(`'${word}' ends before it begins`, 'for example 3-7');
    ranges.push({ from, to });
  }
  return { ranges: merged(ranges), ids, names, isEmpty: ranges.length === 0 && ids.size === 0 };
}

/** Runs the work in every broker group, unless the choice has numbers: those belong to one group, which must be named. */
export function amongLetters(
  invocation: Invocation,
  { ranges }: LetterChoice,
  work: (invocation: Invocation) => Promise<number>,
): Promise<number> {
  if (ranges.length > 0) return work(invocation);
  return inEachGroup(invocation, { ...SEQUENTIAL, usesClient: true }, work);
}

/** Sorts the ranges and merges overlaps. */
function merged(ranges: readonly LetterRange[]): readonly LetterRange[] {
  const kept: LetterRange[] = [];
  for (const { from, to } of [...ranges].sort((a, b) => a.from - b.from)) {
    const last = kept.at(-1);
    if (last === undefined || from > last.to) kept.push({ from, to });
    else kept[kept.length - 1] = { from: last.from, to: QueueOffset(Math.max(to, last.to)) };
  }
  return kept;
}

/** The group's latest dead letters, oldest first. In a shared topic, many letters of other groups may lie between them. */
export async function latestLetters(
  invocation: Invocation,
  consumerGroup: string,
  limit: number,
): Promise<readonly DeadLetter[]> {
  const { brokerGroup, reading } = invocation;
  const ask = (from: QueueOffset, backCount?: number) => {
    const request = { group: consumerGroup, from, backCount, countMax: 0, ...brokerGroup };
    return invocation.client().deadLetters(request, reading);
  };
  let to = (await ask(QueueOffset(0))).end;
  let letters: readonly DeadLetter[] = [];
  for (let size = limit; to > 0 && letters.length < limit; size *= 2) {
    const from = await offsetBefore(to, size, ask);
    const earlier: DeadLetter[] = [];
    for await (const page of lettersOf(invocation, consumerGroup, [{ from, to }]))
      earlier.push(...page);
    letters = [...earlier, ...letters];
    to = from;
  }
  return letters.slice(-limit);
}

/**
 * Ids are searched among all dead letters. Those added after the start are skipped; otherwise a replayed message that
 * fails again would be replayed forever.
 *
 * @param ranges default: all dead letters
 */
export async function* lettersOf(
  invocation: Invocation,
  consumerGroup: string,
  ranges?: readonly LetterRange[],
  ids: ReadonlySet<string> = new Set(),
): AsyncGenerator<readonly DeadLetter[]> {
  const isAll = ranges === undefined || ids.size > 0;
  const isChosen = ({ letterOffset, messageId }: DeadLetter): boolean =>
    ranges === undefined ||
    ids.has(messageId) ||
    ranges.some(({ from, to }) => from <= letterOffset && letterOffset < to);
  const everything = { from: QueueOffset(0), to: QueueOffset(Number.MAX_SAFE_INTEGER) };
  let end = Number.POSITIVE_INFINITY;
  for (const range of isAll ? [everything] : ranges) {
    let { from } = range;
    while (from < Math.min(range.to, end)) {
      const countMax = Math.min(PER_PAGE, range.to - from);
      const asked = { group: consumerGroup, from, countMax, ...invocation.brokerGroup };
      const page = await invocation.client().deadLetters(asked, invocation.reading);
      end = Math.min(end, page.end);
      const letters = page.letters.filter((letter) => letter.letterOffset < end);
      const chosen = letters.filter(isChosen);
      if (chosen.length > 0) yield chosen;
      if (page.next <= from) break;
      from = page.next;
    }
  }
}
