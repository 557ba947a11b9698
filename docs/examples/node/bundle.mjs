import { Producer } from 'rocketmq-client-nodejs';

const producer = new Producer({ endpoints: '127.0.0.1:8081' });
await producer.startup();
const payment = [
  { topic: 'debits', body: '-10 EUR', messageGroup: 'ann' },
  { topic: 'credits', body: '10 EUR', messageGroup: 'bob' },
  { topic: 'audit', body: 'ann pays bob', keys: ['p-1'] },
];
const receipt = await producer.send({
  topic: '%BUNDLE%',
  body: Buffer.from(JSON.stringify(payment)),
});
console.log('stored', receipt.messageId);
await producer.shutdown();
