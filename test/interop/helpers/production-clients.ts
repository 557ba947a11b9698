/**
 * The two clients that production.long.test.ts runs inside its site.
 *
 *   send CA SECRET NAME [TO]  sends NAME-1, NAME-2, ... until the file NAME.stop exists, and prints each that is stored
 *   anonymous CA ADDRESS...   tries each port without credentials, with and without TLS; prints the answers
 */
import { existsSync, readFileSync } from 'node:fs';
import { get as plainGet } from 'node:http';
import { get as tlsGet } from 'node:https';
import { setTimeout as pause } from 'node:timers/promises';
import { Client, credentials } from '@grpc/grpc-js';
import { connect } from '../../../src/bin/library.ts';
import { openSender } from './secured-sender.ts';

const ENDPOINTS = '10.0.0.1:8081;10.0.0.2:8081;10.0.0.3:8081';
const SEND_INTERVAL_MS = 100;
const SEND_TIMEOUT_MS = 60_000;

const [mode, caPath = '', ...args] = process.argv.slice(2);
const ca = readFileSync(caPath, 'utf8');

async function send([
  secretKey = '',
  name,
  endpoints = ENDPOINTS,
]: readonly string[]): Promise<void> {
  const mq = connect(endpoints, {
    ca,
    timeoutMs: SEND_TIMEOUT_MS,
    credentials: { accessKey: 'shop', secretKey },
  });
  for (let count = 1; !existsSync(`${name}.stop`); count++) {
    await mq.send({ topic: 'orders', body: `${name}-${count}` });
    console.log(`${name}-${count}`);
    await pause(SEND_INTERVAL_MS);
  }
  await mq.close();
}

async function sendAnswer(port: 'grpc' | 'remoting', address: string, isTls: boolean) {
  const tls = isTls ? { ca } : null;
  const sender = openSender(port, address, { topic: 'orders', tls, credentials: null });
  const answer = await sender.send().catch(String);
  sender.close();
  return answer ?? 'stored';
}

function httpAnswer(url: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const get = url.startsWith('https') ? tlsGet : plainGet;
    get(url, { ca }, (response) => resolve(`HTTP ${response.resume().statusCode}`)).on(
      'error',
      reject,
    );
  });
}

/** A port that takes only TLS says so whatever the method. */
function plainAnswer(address: string): Promise<string> {
  const client = new Client(address, credentials.createInsecure());
  const same = (bytes: Buffer): Buffer => bytes;
  return new Promise((resolve) => {
    client.makeUnaryRequest('/any/Method', same, same, Buffer.alloc(0), (error) => {
      client.close();
      resolve(String(error));
    });
  });
}

async function anonymous(addresses: readonly string[]): Promise<void> {
  for (const address of addresses) {
    const port = address.split(':')[1];
    const answers: string[] = [];
    if (port === '9910') {
      for (const url of ['https://@/api/topics', 'https://@/metrics', 'http://@/metrics'])
        answers.push(await httpAnswer(url.replace('@', address)));
    } else if (port === '10911') {
      for (const isTls of [true, false]) answers.push(await sendAnswer('remoting', address, isTls));
    } else {
      if (port === '8081') answers.push(await sendAnswer('grpc', address, true));
      answers.push(await plainAnswer(address));
    }
    console.log(JSON.stringify([address, answers]));
  }
}

await (mode === 'send' ? send(args) : anonymous(args));
