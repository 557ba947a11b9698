/** Lets the targets take turns. @returns the rounds of each target */
export async function alternate<Target, Round>(
  targets: readonly Target[],
  roundCount: number,
  run: (target: Target) => Promise<Round>,
): Promise<Round[][]> {
  const rows = targets.map((target) => ({ target, rounds: [] as Round[] }));
  for (let round = 0; round < roundCount; round++) {
    // Reversing the order in every second round cancels a steady drift.
    for (const { target, rounds } of round % 2 === 0 ? rows : rows.toReversed())
      rounds.push(await run(target));
  }
  return rows.map(({ rounds }) => rounds);
}
