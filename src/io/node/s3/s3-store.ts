/** An object store on S3, with the four requests that every compatible server has. */
import { createHash } from 'node:crypto';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import aws4 from 'aws4';
import { OBJECT_SIZE_BYTES_MAX, type ObjectStore, StoreError } from '../../object-store.ts';
import { bucketUrlOf, credentialsOf, regionOf, type Variables } from './s3-access.ts';

const SILENCE_MS_MAX = 20_000;
/** The pauses before the further attempts, after a broken connection or a 5xx. */
const RETRY_PAUSES_MS = [200, 1_000, 3_000];

interface Call {
  readonly method: 'GET' | 'PUT' | 'DELETE';
  /** The encoded path after the bucket. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
}

interface Reply {
  readonly status: number;
  readonly body: Buffer;
}

/** @param url `s3://bucket/prefix` @throws StoreError */
export function s3Store(url: string, variables: Variables, signal: AbortSignal): ObjectStore {
  const [bucket = '', ...folders] = url.slice('s3://'.length).split('/');
  const base = bucketUrlOf(bucket, variables);
  const keyOf = (name: string) => [...folders, name].join('/');
  const pathOf = (name: string) => `/${keyOf(name).split('/').map(encoded).join('/')}`;
  const call = async (asked: Call, ...expected: readonly string[]): Promise<Reply> => {
    const reply = await untilAnswered(base, asked, variables, signal);
    if (reply.status < 300) return reply;
    const [code = `HTTP ${reply.status}`] = valuesIn(reply.body.toString(), 'Code');
    if (expected.includes(code)) return reply;
    const [message = ''] = valuesIn(reply.body.toString(), 'Message');
    throw new StoreError(`${asked.method} at ${base}: ${code}. ${message.slice(0, 300)}`.trim());
  };
  return {
    put: async (name, body) => {
      // A bucket with Object Lock requires this header. The header is signed, so the signature also covers the body.
      const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
      await call({ method: 'PUT', path: pathOf(name), headers, body });
    },
    get: async (name, range) => {
      const headers = range && {
        range: `bytes=${range.position}-${range.position + range.sizeBytes - 1}`,
      };
      const { body, status } = await call(
        { method: 'GET', path: pathOf(name), ...(headers && { headers }) },
        'NoSuchKey',
        'InvalidRange',
      );
      if (status === 404) return null;
      return status === 416 ? new Uint8Array(0) : body;
    },
    list: async (folder) => {
      const prefix = keyOf(folder === '' ? '' : `${folder}/`);
      const names = new Set<string>();
      for (let token: string | undefined = ''; token !== undefined; ) {
        const more: string = token === '' ? '' : `&continuation-token=${encoded(token)}`;
        const path = `/?list-type=2&delimiter=%2F&prefix=${encoded(prefix)}${more}`;
        const text = (await call({ method: 'GET', path })).body.toString();
        if (!text.includes('</ListBucketResult>'))
          throw new StoreError(`${base} does not answer like S3`);
        for (const key of [...valuesIn(text, 'Key'), ...valuesIn(text, 'Prefix')])
          names.add(key.slice(prefix.length).replace(/\/$/, ''));
        const isCut = valuesIn(text, 'IsTruncated')[0] === 'true';
        token = isCut ? valuesIn(text, 'NextContinuationToken')[0] : undefined;
        if (isCut && !token) throw new StoreError(`${base} has cut a listing short`);
      }
      names.delete('');
      return [...names].sort();
    },
    remove: async (name) =>
      void (await call({ method: 'DELETE', path: pathOf(name) }, 'NoSuchKey')),
    removeFolder: async () => {},
  };
}

async function untilAnswered(
  base: string,
  call: Call,
  variables: Variables,
  signal: AbortSignal,
): Promise<Reply> {
  for (let attempt = 0; ; attempt++) {
    const pauseMs = RETRY_PAUSES_MS[attempt];
    try {
      const reply = await send(new URL(base + call.path), call, variables, signal);
      if (pauseMs === undefined || (reply.status < 500 && reply.status !== 429)) return reply;
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof Error && 'code' in error)) throw error;
      if (pauseMs === undefined)
        throw new StoreError(`Cannot reach ${base}: ${error.message || error.code}`, {
          cause: error,
        });
    }
    await sleep(pauseMs);
  }
}

async function send(
  url: URL,
  { method, headers, body }: Call,
  variables: Variables,
  signal: AbortSignal,
): Promise<Reply> {
  const signed = aws4.sign(
    {
      service: 's3',
      region: regionOf(variables),
      method,
      host: url.host,
      path: url.pathname + url.search,
      headers: { ...headers, ...(body && { 'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD' }) },
    },
    credentialsOf(variables),
  );
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const options = { method, headers: signed.headers, timeout: SILENCE_MS_MAX, signal };
    const request = (url.protocol === 'https:' ? httpsRequest : httpRequest)(url, options, resolve);
    const silence = () => Object.assign(new Error('no answer in time'), { code: 'ETIMEDOUT' });
    request.on('error', reject).on('timeout', () => request.destroy(silence()));
    request.end(body);
  });
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  for await (const chunk of response) {
    sizeBytes += chunk.length;
    if (sizeBytes > OBJECT_SIZE_BYTES_MAX)
      throw new StoreError(`${url.pathname} is too large for an object`);
    chunks.push(chunk);
  }
  return { status: response.statusCode ?? 0, body: Buffer.concat(chunks) };
}

/** Percent-encodes as in RFC 3986, which signatures use. */
function encoded(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (mark) => `%${mark.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

const ENTITIES: Readonly<Record<string, string>> = {
  amp: '&',
  lt: '<',
  gt: '>',
  quot: '"',
  apos: "'",
};

/** The answers of S3 have no attributes in these elements, and no markup within them. */
function valuesIn(xml: string, element: string): readonly string[] {
  return [...xml.matchAll(new RegExp(`<${element}>([^<]*)</`, 'g'))].map(([, text = '']) =>
    text.replace(/&(?:#(x[\da-f]{1,5}|\d{1,6})|(\w+));/gi, (whole, number?: string, name = '') =>
      number === undefined ? (ENTITIES[name] ?? whole) : String.fromCodePoint(Number(`0${number}`)),
    ),
  );
}
