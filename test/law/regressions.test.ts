/** Scripts that once failed keep the law. */
import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { readRegression, regressionPaths } from './regression.ts';
import { runScript } from './run.ts';
import { expectLawful } from './sample.ts';

for (const path of regressionPaths('mended')) {
  test(path, async () => {
    const { note, script } = readRegression(path);
    ok(note !== '', 'a saved script says what was wrong');
    expectLawful(await runScript(script));
  });
}

// Any change of the product can shift a schedule, so a script that passes does not prove a mend.
for (const path of regressionPaths('open')) {
  test(`${path} shows no other fault than its own`, async (t) => {
    const { note, script, violation } = readRegression(path);
    const { violations } = (await runScript(script)).ledger;
    t.diagnostic(`${violations.length === 0 ? 'It no longer shows' : 'It still shows'}: ${note}`);
    deepEqual(
      violations.flatMap(({ kind, sentence }) => (kind === violation ? [] : sentence)),
      [],
    );
  });
}
