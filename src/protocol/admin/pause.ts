/** The work that a restored group can pause. */

/** `deletion`: retention and every expiry. `timers`: delayed messages and transaction checks. */
export const PAUSES = ['deletion', 'timers'] as const;
export type StoredPause = (typeof PAUSES)[number];
/** `queues`: the group has not rejoined its cluster yet. That follows from its cluster id, and has no flag. */
export type Pause = StoredPause | 'queues';

const EFFECTS: Readonly<Record<Pause, string>> = {
  deletion: 'nothing is deleted by age or size',
  timers: 'delayed messages and transaction checks wait',
  queues: 'its fixed queues take no messages',
};

export function pausedText(paused: readonly Pause[]): string {
  return paused.map((pause) => EFFECTS[pause]).join('; ');
}
