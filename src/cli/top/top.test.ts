import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { stripVTControlCharacters } from 'node:util';
import { answered, MemoryTerminal, reportOf } from '../../../test/cli/memory-environment.ts';

/** Topic and group number i handle i messages a second. */
function busyTerminal(count: number, termAt = (_seconds: number) => 1): MemoryTerminal {
  let seconds = 100;
  const names = Array.from({ length: count }, (_, i) => `${'long-'.repeat(20)}${i}`);
  return new MemoryTerminal(
    (request, address) => {
      if (request.kind === 'status') return reportOf(address);
      seconds += 2;
      return answered({
        kind: 'activity',
        term: termAt(seconds),
        monotonicMs: seconds * 1_000,
        topics: names.map((topic, i) => ({
          topic,
          storedCount: i * seconds,
          storedBytes: 0,
          deliveredCount: 0,
        })),
        groups: names.map((group, i) => ({
          group,
          memberCount: 1,
          lag: i,
          lagMs: 0,
          inFlightCount: 0,
          deliveredCount: i * seconds,
        })),
      });
    },
    { isTty: true },
  );
}

test('rates come from two samples of the same leader', async () => {
  for (const [terminal, want] of [
    [busyTerminal(4), 3],
    [busyTerminal(4, (seconds) => seconds), null],
  ] as const) {
    equal(await terminal.run('top', '--once', '--match', 'LONG*-3', '-o', 'json'), 0);
    const { topics, groups } = JSON.parse(terminal.stdout.text);
    deepEqual([topics.length, topics[0].inPerSecond, groups[0].outPerSecond], [1, want, want]);
  }
});

for (const [end, exit] of [
  ['q', 0],
  ['Ctrl-C', 130],
] as const) {
  test(`every frame fits 80 by 24, and ${end} restores the terminal`, async () => {
    const terminal = busyTerminal(500);
    let isReleased = false;
    terminal.keyboard = {
      rows: () => 24,
      listen: ({ onKey }) => {
        terminal.clock.setTimer(3_000, () => onKey('g'));
        terminal.clock.setTimer(5_000, () => (end === 'q' ? onKey(end) : terminal.interruptNow()));
        return () => {
          isReleased = true;
        };
      },
    };
    equal(await terminal.run('top'), exit);
    ok(isReleased && terminal.stdout.text.endsWith('\u001b[?1049l'));
    const frames = terminal.stdout.text.split('\u001b[H').slice(1).map(stripVTControlCharacters);
    for (const frame of frames) match(frame, /^(.{0,80}\n){23}q quit.*$/);
    match(frames[1] ?? '', /n3 .*-499 +499 .*more topics.*more groups/s);
    doesNotMatch(frames.at(-1) ?? '', /more topics/);
  });
}
