/** Look-ups of an old key read only rows that another thread has brought into memory. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { TABLE } from '../../src/store/state/kv/key-codec.ts';
import { heldMessages } from '../../src/store/state/tables/holds/hold-forms.ts';
import { MemoryKvStore } from '../memory/memory-kv-store.ts';
import { openBroker, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { keyed } from './once-scene.ts';

const LARGE_TABLES: readonly string[] = [
  TABLE.messageListChunk,
  TABLE.queueChunk,
  TABLE.uniqueKey,
  heldMessages.prefix,
];

test('a repeated transaction and a search by key read no cold row', async (t) => {
  const warmed = new Set<string>();
  const warm = async (keys: readonly string[]) => {
    for (const key of keys) warmed.add(key);
  };
  const kv = Object.assign(new MemoryKvStore(), { warm });
  const broker = await openBroker({ kv });
  t.after(() => broker.broker.close());
  const { clock, replica, send, serve } = broker;
  await runAt(broker, 'topic', 'create', TOPIC, '--once', '1d', '--queues', '1');
  for (let from = 0; from < 2_000; from += 100)
    await send(...Array.from({ length: 100 }, (_, at) => keyed(`k${from + at}`)));
  replica.state.flush();
  await replica.state.flushed();
  const { mock } = t.mock.method(kv, 'get');
  warmed.clear();
  const [receipt] = await send(keyed('k500', { isTransactional: true }));
  const end = { topic: TOPIC, transactionId: receipt!.recallHandle!, decision: 'commit' } as const;
  await serve({ kind: 'transactionEnd', ...end }, 'transactionEnded');
  const query = { topic: TOPIC, id: 'k700', countMax: 1, fromMs: 1, toMs: clock.wallMs() };
  equal((await serve({ kind: 'messageFind', ...query }, 'messagesFound')).messages.length, 1);
  const cold = mock.calls.map((call) => call.arguments[0]).filter((key) => !warmed.has(key));
  deepEqual(
    cold.filter((key) => LARGE_TABLES.includes(key[0]!)),
    [],
  );
});
