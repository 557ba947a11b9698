/**
 * A program for a machine of the site: asks one broker without credentials at both client ports, over TLS and in plain
 * text, and prints the four response codes. null: there was no answer. Arguments: the host, and the file of the authority.
 */
import { readFileSync } from 'node:fs';
import { connect as connectPlain } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { connect, MessagingError } from '../../../src/bin/library.ts';
import { ClassicConnection, SourceError } from '../../../src/client/rocketmq/classic-connection.ts';
import { NodeClock } from '../../../src/io/node/node-clock.ts';
import { REQUEST_CODE } from '../../../src/protocol/remoting/codes.ts';

const [host = '', caPath = ''] = process.argv.slice(2);
const ca = readFileSync(caPath);

function codeOf(error: unknown): number | null {
  if (error instanceof MessagingError || error instanceof SourceError) return error.code;
  throw error;
}

const codes = [];
for (const isTls of [true, false]) {
  const mq = connect(`${host}:8081`, isTls ? { ca } : { timeoutMs: 1_000 });
  codes.push(await mq.send({ topic: 'orders', body: 'x' }).then(() => 'stored', codeOf));
  mq.close();
  const openStream = () => (isTls ? connectTls(10911, host, { ca }) : connectPlain(10911, host));
  const classic = new ClassicConnection(host, { openStream, clock: new NodeClock(), keys: null });
  const asked = classic.ask(REQUEST_CODE.getMaxOffset, { topic: 'orders', queueId: 0 });
  codes.push(await asked.then(({ code }) => code, codeOf));
  classic.close();
}
process.stdout.write(`${JSON.stringify(codes)}\n`);
