import { test } from 'node:test';
import { OnceKeys } from '../../src/store/state/tables/messages/once-keys.ts';
import { KEYED } from './features/keyed.ts';
import { expectFound, Sample, SHORT } from './sample.ts';
import { allFeatures } from './script.ts';

const optionsOf = (hasSeveral: boolean) => ({
  ...SHORT,
  only: [...allFeatures(hasSeveral), KEYED.name],
});

test('each key is stored once while its producers restart and its topic moves', async () => {
  const wanted = [...KEYED.marks!, 'keyed topic moved', 'request keyHolders'];
  await new Sample().reach(wanted, () => optionsOf(true));
});

test('found: the look-up misses a stored key', async (t) => {
  t.mock.method(OnceKeys.prototype, 'mayHave', () => false);
  const { finding } = await expectFound(
    () => optionsOf(false),
    ({ kind, sentence }) => kind === 'twice' && sentence.startsWith('key'),
  );
  t.diagnostic(finding);
});
