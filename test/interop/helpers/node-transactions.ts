/** Transactions of the official Node client in a process of its own, driven by foreign-client.ts. */
import { createInterface } from 'node:readline';
import { Producer } from 'rocketmq-client-nodejs';
import definitions from 'rocketmq-client-nodejs/proto/apache/rocketmq/v2/definition_pb.js';
import { quietLogger } from './quiet-client.ts';

const { TransactionResolution } = definitions;
const [, endpoints = '', , topic = ''] = process.argv.slice(2);

const say = (...fields: readonly string[]): boolean =>
  process.stdout.write(`${fields.join('\t')}\n`);

const producer = new Producer({
  endpoints,
  topic,
  logger: quietLogger as never,
  namespace: '',
  checker: {
    check: async ({ body, tag }) => {
      say('checked', body.toString());
      return tag === 'COMMIT' ? TransactionResolution.COMMIT : TransactionResolution.ROLLBACK;
    },
  },
});
await producer.startup();
say('ready');

const open = new Map<string, ReturnType<Producer['beginTransaction']>>();
for await (const line of createInterface({ input: process.stdin })) {
  const [command = '', ...rest] = line.split(' ');
  const body = rest.at(-1) ?? '';
  try {
    if (command === 'half') {
      const transaction = producer.beginTransaction();
      await producer.send({ topic, tag: rest[0]!, body: Buffer.from(body) }, transaction);
      open.set(body, transaction);
    } else if (command === 'commit') await open.get(body)?.commit();
    else await open.get(body)?.rollback();
    say('done', command, body);
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    say('failed', `${command} ${body}`, error.message);
  }
}
await producer.shutdown();
say('closed');
process.exit(0);
