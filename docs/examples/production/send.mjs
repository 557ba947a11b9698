import { Producer } from 'rocketmq-client-nodejs';

const producer = new Producer({
  endpoints: '10.0.0.1:8081', // this client takes one address, and learns the others
  sslEnabled: true,
  sessionCredentials: { accessKey: 'shop', accessSecret: process.env.SECRET },
});
await producer.startup();
const { messageId } = await producer.send({ topic: 'orders', body: Buffer.from('from Node.js') });
console.log('sent', messageId);
await producer.shutdown();
