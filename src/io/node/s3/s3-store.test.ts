/** What MinIO cannot show. test/interop/recovery/s3.long.test.ts has the rest. */
import { deepEqual, equal, rejects, throws } from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { addressOf } from './s3-access.ts';
import { s3Store } from './s3-store.ts';

async function aStore(context: TestContext, answer: RequestListener) {
  const server = createServer(answer).listen(0, '127.0.0.1');
  await once(server, 'listening');
  context.after(() => server.close().closeAllConnections());
  const variables = {
    AWS_ENDPOINT_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    AWS_ACCESS_KEY_ID: 'id',
    AWS_SECRET_ACCESS_KEY: 'secret',
  };
  return s3Store('s3://records/a', variables, new AbortController().signal);
}

test('the bucket goes into the host where the provider, the URL or the switch asks for it', () => {
  const formOf = (AWS_ENDPOINT_URL: string, AWS_S3_ADDRESSING_STYLE = '') => {
    const address = addressOf('records', { AWS_ENDPOINT_URL, AWS_S3_ADDRESSING_STYLE });
    return `${address.forcePathStyle ? 'path' : 'virtual'} ${address.endpoint}`;
  };
  for (const host of [
    'oss-cn-hangzhou.aliyuncs.com',
    'cos.ap-beijing.myqcloud.com',
    'obs.cn-north-4.myhuaweicloud.com',
  ])
    equal(formOf(`https://${host}`), `virtual https://${host}`);
  equal(formOf(' https://minio.example:9000/ '), 'path https://minio.example:9000');
  equal(formOf('https://records.s3.example'), 'virtual https://s3.example');
  equal(formOf('https://records.s3.example', 'path'), 'path https://records.s3.example');
  equal(formOf('https://s3.example', 'Virtual'), 'virtual https://s3.example');
  equal(formOf(''), 'virtual undefined');
  throws(() => formOf('', 'host'), /path, virtual or auto/);
  throws(() => formOf('s3.example'), /must be like/);
});

test('a server that is not S3 gives no empty listing, and no missing object', async (context) => {
  for (const body of ['', '<html><p>Welcome</p></html>', 'Welcome']) {
    const store = await aStore(context, (_, response) => response.end(body));
    await rejects(store.list(''), { name: 'StoreError', message: /does not answer like S3/ });
  }
  const store = await aStore(context, (_, response) => response.writeHead(404).end());
  await rejects(store.get('x'), { name: 'StoreError', message: /HTTP 404/ });
});

test('an answer that breaks off is asked for again', async (context) => {
  let count = 0;
  const store = await aStore(context, (_, response) => {
    response.writeHead(200, { 'content-length': 5 });
    if (++count === 1) response.write('wh', () => response.destroy());
    else response.end('whole');
  });
  deepEqual([Buffer.from((await store.get('x'))!).toString(), count], ['whole', 2]);
});
