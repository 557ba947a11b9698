/** Sends 1 KiB messages over either client protocol, with any combination of TLS, client certificate and signature. */

import { createHmac, randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { connect as connectTls, createSecureContext, type SecureContextOptions } from 'node:tls';
import { Client, credentials as channels, Metadata } from '@grpc/grpc-js';
import { tlsChannelCredentials } from '../../../src/io/node/tls/tls-channel.ts';
import { createAuthority, issueCertificate } from '../../../src/io/x509.ts';
import { REQUEST_CODE } from '../../../src/protocol/remoting/codes.ts';
import { serviceDefinition } from '../../../src/protocol/schema.ts';
import { type Credentials, signedHeaders } from '../../../src/protocol/security/signature.ts';

const BODY = Buffer.alloc(1_024, 'm');
const GRPC_OK = 20_000;

export interface SenderOptions {
  readonly topic: string;
  readonly tls: SecureContextOptions | null;
  readonly credentials: Credentials | null;
  /** Over the classic protocol, each send is a batch of this many messages. */
  readonly batchSize?: number;
}

export interface Sender {
  /** @returns the broker's refusal; null if the message is stored */
  send(): Promise<string | null>;
  close(): void;
}

export function openSender(
  port: 'grpc' | 'remoting',
  address: string,
  options: SenderOptions,
): Sender {
  const prefix = randomBytes(10).toString('hex').toUpperCase();
  let count = 0;
  const newId = () => prefix + String(count++).padStart(12, '0');
  return (port === 'grpc' ? grpcSender : classicSender)(address, options, newId);
}

/** One node certificate for all servers on loopback. @returns their flags, and the authority for clients */
export function writeCertificates(directory: string, hosts: readonly string[] = ['127.0.0.1']) {
  const validity = { validFromMs: 0, validToMs: Date.UTC(2100, 0) };
  const authority = createAuthority(validity);
  const { cert, key } = issueCertificate(authority, {
    ...validity,
    identity: { role: 'node', name: 'any' },
    hosts,
  });
  const [pem, ca] = [join(directory, 'node.pem'), join(directory, 'ca.crt')];
  writeFileSync(pem, cert + key);
  writeFileSync(ca, authority.cert);
  const flags = ['--tls-cert', pem, '--tls-key', pem, '--tls-ca', ca];
  return { flags, ca: authority.cert, pemPath: pem, caPath: ca };
}

/** A connection of its own, and the headers of its calls. */
export function openGrpcChannel(
  address: string,
  clientId: string,
  { tls, credentials }: Omit<SenderOptions, 'topic'>,
) {
  const channel =
    tls === null
      ? channels.createInsecure()
      : tlsChannelCredentials({ context: () => createSecureContext(tls), onPlainText: null });
  return {
    client: new Client(address, channel, { 'grpc.use_local_subchannel_pool': 1 }),
    metadata: Metadata.fromHttp2Headers({
      'x-mq-client-id': clientId,
      ...(credentials !== null && signedHeaders(credentials, Date.now())),
    }),
  };
}

function grpcSender(
  address: string,
  { topic, ...security }: SenderOptions,
  newId: () => string,
): Sender {
  const { client, metadata } = openGrpcChannel(address, newId(), security);
  const { path, requestSerialize, responseDeserialize } = serviceDefinition(
    'apache.rocketmq.v2.MessagingService',
  )['sendMessage']!;
  const common = {
    messageType: 1,
    bodyEncoding: 1,
    bornHost: 'test',
    bornTimestamp: { seconds: 1, nanos: 0 },
  };
  return {
    close: () => client.close(),
    send: () =>
      new Promise((resolve, reject) => {
        const messages = [
          {
            topic: { name: topic },
            body: BODY,
            systemProperties: { ...common, messageId: newId() },
          },
        ];
        client.makeUnaryRequest(
          path,
          requestSerialize,
          responseDeserialize,
          { messages },
          metadata,
          (error, reply) => {
            if (error !== null) return reject(error);
            const { status } = reply as { status: { code: number; message: string } };
            resolve(status.code === GRPC_OK ? null : status.message);
          },
        );
      }),
  };
}

function classicSender(address: string, options: SenderOptions, newId: () => string): Sender {
  const { batchSize, topic } = options;
  const connection = openClassicConnection(address, options);
  const code = batchSize === undefined ? REQUEST_CODE.sendMessageV2 : REQUEST_CODE.sendBatchMessage;
  let count = 0;
  return {
    close: connection.close,
    send: async () => {
      const body =
        batchSize === undefined
          ? BODY
          : Buffer.concat(Array.from({ length: batchSize }, () => batched(newId())));
      const fields = {
        a: 'test',
        b: topic,
        c: 'TBW102',
        d: '4',
        e: String(++count % 4),
        f: '0',
        g: '1',
        h: '0',
        i: `UNIQ_KEY\x01${newId()}\x02`,
        ...(batchSize !== undefined && { m: 'true' }),
      };
      const answer = await connection.ask(code, fields, body);
      return answer.code === 0 ? null : String(answer.remark);
    },
  };
}

interface ClassicAnswer {
  /** null: the connection has failed. */
  readonly code: number | null;
  readonly remark?: string;
  readonly extFields?: Readonly<Record<string, string>>;
}

/** The requests of one turn of the event loop go out in one write. */
export function openClassicConnection(address: string, { credentials, tls }: SenderOptions) {
  const [host = '', port] = address.split(':');
  const at = { host, port: Number(port) };
  const socket = (tls === null ? connect(at) : connectTls({ ...at, ...tls })).setNoDelay();
  const waiting = new Map<number, (answer: ClassicAnswer) => void>();
  let lastId = 0;
  let rest = Buffer.alloc(0);
  socket.on('data', (piece: Buffer) => {
    rest = Buffer.concat([rest, piece]);
    while (rest.length >= 4 && rest.length >= 4 + rest.readUInt32BE()) {
      const header = JSON.parse(rest.toString('utf8', 8, 8 + rest.readUInt32BE(4)));
      waiting.get(header.opaque)?.(header);
      waiting.delete(header.opaque);
      rest = rest.subarray(4 + rest.readUInt32BE());
    }
  });
  const fail = (remark: string) => {
    for (const answer of waiting.values()) answer({ code: null, remark });
  };
  socket.on('error', ({ message }) => fail(message));
  socket.on('close', () => fail('the connection was closed'));
  return {
    close: () => void socket.destroy(),
    /** @param fields in the order of their names, in which they are signed */
    ask: (code: number, fields: Readonly<Record<string, string>>, body = Buffer.alloc(0)) =>
      new Promise<ClassicAnswer>((resolve) => {
        waiting.set(++lastId, resolve);
        socket.cork();
        process.nextTick(() => socket.uncork());
        socket.write(frameOf({ code, opaque: lastId, fields, body }, credentials));
      }),
  };
}

/** A message as the Java client writes it into a batch. */
function batched(id: string): Buffer {
  const properties = Buffer.from(`KEYS\x01key-${id}\x02UNIQ_KEY\x01${id}\x02WAIT\x01true`);
  const [head, length] = [Buffer.alloc(20), Buffer.alloc(2)];
  head.writeUInt32BE(head.length + BODY.length + length.length + properties.length);
  head.writeUInt32BE(BODY.length, 16);
  length.writeUInt16BE(properties.length);
  return Buffer.concat([head, BODY, length, properties]);
}

interface ClassicRequest {
  readonly code: number;
  readonly opaque: number;
  readonly fields: Readonly<Record<string, string>>;
  readonly body: Buffer;
}

function frameOf(
  { body, code, fields, opaque }: ClassicRequest,
  credentials: Credentials | null,
): Buffer {
  const extFields: Record<string, string> = {
    ...(credentials !== null && { AccessKey: credentials.user }),
    ...fields,
  };
  if (credentials !== null) {
    extFields['Signature'] = createHmac('sha1', credentials.secret)
      .update(Object.values(extFields).join(''))
      .update(body)
      .digest('base64');
  }
  const header = Buffer.from(
    JSON.stringify({
      code,
      extFields,
      flag: 0,
      language: 'JAVA',
      opaque,
      serializeTypeCurrentRPC: 'JSON',
      version: 479,
    }),
  );
  const sizes = Buffer.alloc(8);
  sizes.writeUInt32BE(4 + header.length + body.length);
  sizes.writeUInt32BE(header.length, 4);
  return Buffer.concat([sizes, header, body]);
}
