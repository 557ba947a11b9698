/** What operators see of once keys. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { DAY_MS } from '../../src/base/durations.ts';
import { dayOf } from '../../src/protocol/requests/account.ts';
import { TOPIC } from './broker-fixture.ts';
import { runAt, terminalAt } from './broker-terminal.ts';
import { openScene } from './keeping-scene.ts';
import { keyed, keysAt } from './once-scene.ts';

async function open(t: TestContext) {
  const scene = await openScene(t);
  await scene.set({ queueCount: 1, onceMs: 100 * DAY_MS });
  const said = async (line: string) => {
    const { stdout, stderr } = await runAt(scene, ...line.split(' '));
    await scene.clock.advanceSettling(1);
    return stdout + stderr;
  };
  return { ...scene, said };
}

test('send takes the key, and the account counts repeats and conflicts', async (t) => {
  const { said } = await open(t);
  match(await said(`send ${TOPIC} five --once-key k`), /SEND_OK/);
  match(await said(`send ${TOPIC} five --once-key k --count 3`), /duplicates 3/);
  match(await said(`send ${TOPIC} six --once-key k`), /ONCE_CONFLICT/);
  match(
    await said(`send ${TOPIC} six --once-key l --once-since 2001-01-01T00:00:00Z`),
    /ONCE_TOO_OLD/,
  );
  match(await said(`account ${TOPIC}`), /repeats of a key +3\n.*conflicts of a key +1\n/);
});

test('each kept day of the account has its own repeats', async (t) => {
  const { clock, pass, send, serve } = await open(t);
  for (let day = 0; day < 50; day++, await pass(DAY_MS)) {
    await send(keyed('k'));
    await clock.advanceSettling(1);
  }
  const totalsOf = async (daysAgo: number) => {
    const day = dayOf(clock.wallMs()) - daysAgo;
    const { counts, opening } = await serve(
      { kind: 'topicAccount', topic: TOPIC, group: null, day },
      'topicAccount',
    );
    return `${opening?.repeats}-${counts.repeats}`;
  };
  deepEqual(await Promise.all([0, 1, 39].map(totalsOf)), ['49-49', '48-49', '10-11']);
});

test('a search by key finds the message of a once key, and lists it once', async (t) => {
  const { said, send, serve } = await open(t);
  await send(keyed('k', { messageId: 'plain' }), keyed('l', { messageId: 'both', keys: ['l'] }));
  await send(keyed('m', { messageId: 'held', delayMs: DAY_MS }));
  const idsOf = async (words: string) =>
    (await said(`message find ${words} -o json`)).match(/(?<="messageId":")\w+/g)?.join();
  equal(await idsOf('k'), 'plain');
  equal(await idsOf(`--key k --topic ${TOPIC}`), 'plain');
  equal(await idsOf('--id k'), undefined);
  equal(await idsOf('l'), 'both');
  equal(await idsOf('m'), 'held');
  const search = {
    kind: 'messageSearch',
    topic: TOPIC,
    key: 'k',
    tags: [],
    position: 0,
    isForward: true,
    countMax: 9,
  } as const;
  equal((await serve(search, 'messagesSearched')).matches.length, 1);
});

test('a JSON line has its own key', async (t) => {
  const scene = await open(t);
  const terminal = terminalAt(scene);
  terminal.inputs.set(
    'f',
    [...'aba'].map((key) => Buffer.from(`{"body":"x","onceKey":"${key}"}\n`)),
  );
  equal(await terminal.run('send', TOPIC, '@f', '--each', 'json'), 0);
  equal(keysAt(scene), 'a,b');
});
