/** Carries the requests of the AWS SDK, which by itself knows neither `AWS_CA_BUNDLE` nor `HTTPS_PROXY`. */

import { Agent } from 'node:https';
import { Readable } from 'node:stream';
import { TEXT_FILE_SIZE_BYTES_MAX, TextFileError } from '../../../base/text-file.ts';
import { OBJECT_SIZE_BYTES_MAX, StoreError } from '../../object-store.ts';
import { codeOf } from '../disk-errors.ts';
import { readText } from '../read-text.ts';
import { getProxyForUrl, NodeHttpHandler, ProxyTunnel } from './aws-sdk.ts';

const SILENCE_MS_MAX = 20_000;

type Handle = NodeHttpHandler['handle'];

export class S3Transport {
  readonly #ca: string | undefined;
  /** By the URL of the proxy; the empty one is for direct connections. */
  readonly #handlers = new Map<string, NodeHttpHandler>();

  /** @param caPath the authorities that replace those of Node.js @throws StoreError */
  constructor(caPath: string | undefined) {
    this.#ca = caPath === undefined ? undefined : authoritiesIn(caPath);
  }

  /** Reads the whole answer, so that the SDK also repeats a request whose answer breaks off. */
  readonly handle: Handle = async (request, options) => {
    const { hostname, path, port = 443, protocol } = request;
    const proxy = protocol === 'https:' ? getProxyForUrl(`https://${hostname}:${port}`) : '';
    const { response } = await this.#handlerOf(proxy).handle(request, options);
    const chunks: Buffer[] = [];
    let sizeBytes = 0;
    for await (const chunk of response.body) {
      sizeBytes += chunk.length;
      if (sizeBytes > OBJECT_SIZE_BYTES_MAX)
        throw new StoreError(`${path} is too large for an object`);
      chunks.push(chunk);
    }
    response.body = Readable.from(chunks, { objectMode: false });
    return { response };
  };

  #handlerOf(proxy: string): NodeHttpHandler {
    const known = this.#handlers.get(proxy);
    if (known !== undefined) return known;
    if (proxy !== '' && !(/^https?:/.test(proxy) && URL.canParse(proxy)))
      throw new StoreError('HTTPS_PROXY must be like http://proxy.example.com:3128');
    const options = { keepAlive: true, ...(this.#ca !== undefined && { ca: this.#ca }) };
    const handler = new NodeHttpHandler({
      connectionTimeout: SILENCE_MS_MAX,
      socketTimeout: SILENCE_MS_MAX,
      httpsAgent: proxy === '' ? new Agent(options) : new ProxyTunnel(proxy, options),
    });
    this.#handlers.set(proxy, handler);
    return handler;
  }
}

function authoritiesIn(path: string): string {
  let text: string;
  try {
    text = readText(path, TEXT_FILE_SIZE_BYTES_MAX);
  } catch (error) {
    if (error instanceof TextFileError)
      throw new StoreError(`AWS_CA_BUNDLE ${path} ${error.message}`);
    throw new StoreError(`Cannot read AWS_CA_BUNDLE ${path}: ${codeOf(error)}`, { cause: error });
  }
  if (text.includes('-----BEGIN CERTIFICATE-----')) return text;
  throw new StoreError(`AWS_CA_BUNDLE ${path} has no certificate in PEM`);
}
