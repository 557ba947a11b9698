/** A reporter of `node --test` that writes one `Tally` as JSON. */
import type { TestEvent } from 'node:test/reporters';

export interface Tally {
  readonly passedCount: number;
  readonly failedCount: number;
  /** Includes skipped suites, which Node's own summary leaves out. */
  readonly skips: readonly { readonly test: string; readonly reason: string }[];
}

export default async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<string> {
  let passedCount = 0;
  let failedCount = 0;
  const skips: Tally['skips'][number][] = [];
  for await (const { type, data } of events) {
    if (type !== 'test:pass' && type !== 'test:fail') continue;
    if (data.skip) skips.push({ test: data.name, reason: String(data.skip) });
    else if (data.details.type === 'suite') continue;
    else if (type === 'test:pass') passedCount++;
    else failedCount++;
  }
  yield JSON.stringify({ passedCount, failedCount, skips } satisfies Tally);
}
