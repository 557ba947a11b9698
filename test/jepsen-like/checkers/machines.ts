/** What a machine's power cut cost each client. The messages themselves are judged as those of moves are. */
import { KEYED_TOPICS, PLAIN_TOPICS } from '../../interop/helpers/keyed-clients.ts';
import type { Evidence } from '../history/evidence.ts';
import { isVerb } from '../history/operation.ts';
import { checkMoves } from './moves.ts';
import type { Verdict } from './verdict.ts';

export const MACHINE_TOPICS = [...Object.values(PLAIN_TOPICS), ...Object.values(KEYED_TOPICS)];

export interface Outage {
  /** The longest time without an acknowledgement: of a plain topic, or of one key of an ordered topic. */
  readonly gapMs: number;
  readonly failedCount: number;
  readonly sendCount: number;
}

export function checkMachines(evidence: Evidence): Verdict {
  const { counts, ...verdict } = checkMoves(evidence);
  const figures = MACHINE_TOPICS.flatMap((topic) =>
    Object.entries(outageOf(evidence, topic)).map(([name, value]) => [`${topic} ${name}`, value]),
  );
  return { ...verdict, checker: 'machines', counts: { ...counts, ...Object.fromEntries(figures) } };
}

/** While the machine was off. */
export function outageOf({ faults, operations }: Evidence, topic: string): Outage {
  const { beginMs = 0, endMs = 0 } = faults.find(({ kind }) => kind === 'powerCut') ?? {};
  const all = operations.filter(isVerb('send')).filter(({ action }) => action.topic === topic);
  const sends = all.filter((send) => send.endMs >= beginMs && send.endMs <= endMs);
  const acknowledged = sends.filter(({ outcome }) => outcome === 'ok');
  const gaps = [...new Set(all.map(({ action }) => action.producer))].flatMap((key) => {
    const own = acknowledged.filter(({ action }) => action.producer === key);
    const times = [beginMs, ...own.map((send) => send.endMs), endMs];
    return times.slice(1).map((atMs, before) => atMs - times[before]!);
  });
  return {
    gapMs: Math.round(gaps.reduce((longest, gap) => Math.max(longest, gap), 0)),
    failedCount: sends.length - acknowledged.length,
    sendCount: sends.length,
  };
}
