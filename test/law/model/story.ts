/** A violation in words, with what happened to its message and around it. */
import { VIOLATIONS, type Violation } from './facts.ts';
import type { Ledger } from './ledger.ts';

const LINES_MAX = 40;
/** Faults and decisions are told from so long before the send to so long after its last news. */
const AROUND_MS = 10_000;

export function storyOf(ledger: Ledger, { kind, sentence, send, reader }: Violation): string {
  const others = ledger.readers
    .filter(({ group }) => group !== reader?.group)
    .map(({ name }) => `${name} `);
  const isOfOthers = (text: string) =>
    reader !== null && others.some((name) => text.includes(name));
  const own = (send?.story ?? []).filter(({ text }) => !isOfOthers(text));
  const fromMs = (send?.firstTryMs ?? 0) - AROUND_MS;
  const untilMs = Math.max(send?.story.at(-1)?.atMs ?? Infinity, send?.dueMs ?? 0) + AROUND_MS;
  const around = ledger.events.filter(
    ({ atMs, text }) =>
      atMs >= fromMs && !isOfOthers(text) && (atMs <= untilMs || text.includes(' ends')),
  );
  const room = Math.max(0, LINES_MAX - own.length);
  const lines = [...own, ...(send === null ? around.slice(-room) : around.slice(0, room))]
    .sort((a, b) => a.atMs - b.atMs)
    .slice(0, LINES_MAX)
    .map(
      (line) => `${String(line.atMs).padStart(9)} ${own.includes(line) ? '*' : ' '} ${line.text}`,
    );
  return [`${kind} (${VIOLATIONS[kind]}): ${sentence}`, ...lines].join('\n');
}
