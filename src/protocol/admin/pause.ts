/** The work that a restored group can pause. */

/** `deletion`: retention and every expiry. `timers`: delayed messages and transaction checks. */
export const PAUSES = ['deletion', 'timers'] as const;
export type Pause = (typeof PAUSES)[number];

const EFFECTS: Readonly<Record<Pause, string>> = {
  deletion: 'nothing is deleted by age or size',
  timers: 'delayed messages and transaction checks wait',
};

export function pausedText(paused: readonly Pause[]): string {
  return paused.map((pause) => EFFECTS[pause]).join('; ');
}
