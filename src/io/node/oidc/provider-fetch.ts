/** Carries the requests of `openid-client` and `jose`. The `fetch` of Node 20 does not know `HTTPS_PROXY`. */
import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { MIB } from '../../../base/sizes.ts';
import { getProxyForUrl, ProxyTunnel } from './oidc-libraries.ts';

const PROVIDER_ANSWER_SIZE_BYTES_MAX = MIB;
/** The message of the TypeError with which `fetch` reports a request without an answer. */
export const FETCH_FAILED = 'fetch failed';

interface Asked {
  readonly method: string;
  readonly headers: Headers | Record<string, string>;
  /** A form, if anything. */
  readonly body?: unknown;
  readonly signal?: AbortSignal | undefined;
}

/** Follows no redirect, as the libraries ask. */
export async function providerFetch(url: string, asked: Asked): Promise<Response> {
  try {
    const answer = await answerTo(url, asked);
    const chunks: Buffer[] = [];
    let sizeBytes = 0;
    for await (const chunk of answer) {
      sizeBytes += chunk.length;
      if (sizeBytes > PROVIDER_ANSWER_SIZE_BYTES_MAX) throw new Error('the answer is too large');
      chunks.push(chunk);
    }
    const headers = { 'content-type': answer.headers['content-type'] ?? '' };
    return new Response(Buffer.concat(chunks), { status: answer.statusCode ?? 0, headers });
  } catch (error) {
    asked.signal?.throwIfAborted();
    throw new TypeError(FETCH_FAILED, { cause: error });
  }
}

async function answerTo(url: string, { body, method, signal, ...asked }: Asked) {
  const isSecure = url.startsWith('https:');
  const proxy = isSecure ? getProxyForUrl(url) : '';
  if (proxy !== '' && !(/^https?:/.test(proxy) && URL.canParse(proxy)))
    throw new Error('HTTPS_PROXY must be like http://proxy.example.com:3128');
  // Until the proxy answers, only the agent's own signal can end the request.
  const agent = proxy !== '' && new ProxyTunnel(proxy, { signal });
  const headers = Object.fromEntries(new Headers(asked.headers));
  const request = (isSecure ? httpsRequest : httpRequest)(url, { agent, headers, method, signal });
  // A later error also fails the reading of the answer. Without a listener, it would end the process.
  request.on('error', () => {});
  request.end(body instanceof URLSearchParams ? body.toString() : undefined);
  const [answer] = await once(request, 'response');
  return answer as IncomingMessage;
}
