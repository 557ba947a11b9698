/** Loads the test files of a job, and notes how much CPU time the tests of each take. */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { METER_TEST } from './tally-reporter.ts';

/** The unit of /proc/self/stat. */
const TICK_MS = 10;

/** With the children that have ended, where Linux tells. */
function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  const ownMs = (user + system) / 1_000;
  if (!existsSync('/proc/self/stat')) return ownMs;
  // Fields 16 and 17 of proc(5). The name in field 2 may have spaces.
  const fromField3 = readFileSync('/proc/self/stat', 'utf8')
    .replace(/^.*\) /s, '')
    .split(' ');
  return ownMs + TICK_MS * (Number(fromField3[13]) + Number(fromField3[14]));
}

/**
 * Tests at the top level of a process run in the order in which they are declared. So the files are imported one by one:
 * a static import of a file with a top-level `await` would declare its tests after those of all others.
 */
export async function loadMetered(urls: readonly string[], meterPath: string): Promise<void> {
  const note = () => appendFileSync(meterPath, `${cpuMs()}\n`);
  let onLoaded = () => {};
  const loaded = new Promise<void>((resolve) => {
    onLoaded = resolve;
  });
  // No test runs beside the loading, which could make it miss a deadline.
  test(METER_TEST, () => loaded.then(note));
  try {
    for (const url of urls) {
      await import(url);
      test(METER_TEST, note);
    }
  } finally {
    onLoaded();
  }
}
