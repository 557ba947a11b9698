/**
 * The HTTP endpoint for operators: the web page and its API below /api/, and /livez, /readyz and /metrics. Every
 * request gets an answer, and slow connections are closed. It opens before the log does; until `serve` it has only
 * the probes and the metrics of the start.
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { FatalError } from '../../base/errors.ts';
import type { TaskReport } from '../../base/task-progress.ts';
import { BrokerError } from '../../broker/common/broker-api.ts';
import type { AccessGate } from '../../broker/front/access/access-gate.ts';
import { type EndpointLogger, SILENT_LOGGER } from '../../broker/front/endpoint-logger.ts';
import { parseHostPort } from '../../broker/front/grpc/addresses.ts';
import { API_PREFIX, PageApi } from '../../broker/front/http/api/page-api.ts';
import type { PageFile, PageSources } from '../../broker/front/http/api/page-sources.ts';
import {
  HEALTH_PATHS,
  isEncrypted,
  needsOfPage,
  principalOfRequest,
  purposeOfPage,
} from '../../broker/front/http/http-access.ts';
import { type ConnectionAcceptor, putInFront } from '../../io/grpc-server.ts';
import { isLoopback } from '../../protocol/security/address-range.ts';
import {
  type Check,
  healthText,
  liveChecks,
  type Readiness,
  type RepairState,
  readyChecks,
  startingCheck,
} from './health.ts';
import {
  CONNECTION_CHECK_MS,
  CONNECTION_COUNT_MAX,
  DETAILED_SERIES_MAX,
  HEADER_SIZE_BYTES_MAX,
  IDLE_CONNECTION_MS_MAX,
  METRICS_SERIES_MAX,
  REQUEST_MS_MAX,
  REQUESTS_PER_CONNECTION_MAX,
} from './limits.ts';
import { METRICS_CONTENT_TYPE } from './metrics-text.ts';
import { type MetricsSources, NodeMetrics } from './node-metrics.ts';
import { startingMetrics } from './task-metrics.ts';

const TEXT_CONTENT_TYPE = 'text/plain; charset=utf-8';
/** A base for parsing the path of a request; no host is looked at. */
const ANY_ORIGIN = 'http://node';

export interface HttpEndpointOptions {
  /** `host:port`; port 0 picks one. */
  readonly listenAddress: string;
  readonly tasks: () => readonly TaskReport[];
  /** null unless the start is repairing the log. */
  readonly repair: () => RepairState | null;
  readonly logger?: EndpointLogger;
  readonly access: AccessGate;
  /** Adds HTTPS on the same port. */
  readonly acceptor?: ConnectionAcceptor | null;
  /** Other machines get the page only over HTTPS. Read for each request. */
  readonly requiresTls?: boolean;
}

/** A node that has started. */
export interface ServedNode extends Readiness {
  readonly sources: MetricsSources;
  /** Left out: there is no page. */
  readonly page?: PageSources;
}

export interface HttpEndpoint {
  /** `host:port` with the real port. */
  readonly address: string;
  /** Ends the start. Call it once. @returns a function that renders `/metrics` */
  serve(node: ServedNode): () => Promise<string>;
  /** Cuts open connections. Idempotent. */
  close(): Promise<void>;
}

interface Served {
  readonly node: ServedNode;
  readonly api: PageApi | null;
  readonly metrics: NodeMetrics;
}

/** @throws FatalError when the address cannot be listened on. */
export async function startHttpEndpoint(options: HttpEndpointOptions): Promise<HttpEndpoint> {
  const listen = parseHostPort(options.listenAddress);
  if (listen === null) {
    throw new FatalError(
      'badConfiguration',
      `The HTTP address is not of the form host:port: "${options.listenAddress}"`,
    );
  }
  const logger = options.logger ?? SILENT_LOGGER;
  const { access, acceptor = null } = options;
  let served: Served | null = null;
  const server = createServer(
    {
      maxHeaderSize: HEADER_SIZE_BYTES_MAX,
      requestTimeout: REQUEST_MS_MAX,
      headersTimeout: REQUEST_MS_MAX,
      connectionsCheckingInterval: CONNECTION_CHECK_MS,
      keepAliveTimeout: IDLE_CONNECTION_MS_MAX,
    },
    (request, response) => {
      const url = urlOf(request);
      answer(request, response, url, { options, served }).catch((err: unknown) => {
        // A bug in a view must not end the broker.
        logger.error({ event: 'http.page_failed', err, path: url?.pathname }, 'Could not answer');
        response.destroy();
      });
    },
  );
  if (acceptor !== null) putInFront(server, acceptor, 'http/1.1');
  server.maxConnections = CONNECTION_COUNT_MAX;
  server.maxRequestsPerSocket = REQUESTS_PER_CONNECTION_MAX;
  server.on('clientError', (_error: Error, socket: Socket) => refuseGarbage(socket));
  await listening(server, listen.host, listen.port, options.listenAddress);
  // Accepting one connection failed, for example for lack of file descriptors. The server keeps listening.
  server.on('error', (err) => logger.warn({ event: 'http.accept', err }, 'Lost a connection'));
  const { port } = server.address() as AddressInfo;
  const host = listen.host.includes(':') ? `[${listen.host}]` : listen.host;
  let closed: Promise<void> | null = null;
  return {
    address: `${host}:${port}`,
    serve: (node) => {
      const api = node.page === undefined ? null : new PageApi(node.page, access);
      const metrics = new NodeMetrics(node.replica, node.sources);
      served = { node, api, metrics };
      return async () => String(await metrics.render(METRICS_SERIES_MAX));
    },
    close: () => {
      closed ??= closeServer(server);
      return closed;
    },
  };
}

interface Page {
  readonly statusCode: number;
  readonly contentType: string;
  readonly body: string | Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
}

/** null if the request target is not a valid path. */
function urlOf({ url = '' }: IncomingMessage): URL | null {
  return URL.canParse(url, ANY_ORIGIN) ? new URL(url, ANY_ORIGIN) : null;
}

async function answer(
  request: IncomingMessage,
  response: ServerResponse,
  url: URL | null,
  { options, served }: { readonly options: HttpEndpointOptions; readonly served: Served | null },
): Promise<void> {
  const { access } = options;
  const send = (page: Page): void => respond(request, response, page);
  const redirect = options.requiresTls === true ? httpsRedirect(request, url) : null;
  if (redirect !== null) return send(redirect);
  if (served?.api != null && url?.pathname.startsWith(API_PREFIX) === true)
    return served.api.respond(request, response, url);
  const isGuarded = served !== null && access.isOn;
  const refusal = isGuarded ? await refusalPage(access, request, url?.pathname ?? '') : null;
  if (refusal !== null) return send(refusal);
  const { method } = request;
  if (method !== 'GET' && method !== 'HEAD')
    return send(textPage(405, 'Only GET is served here\n'));
  if (url === null) return send(textPage(400, 'Not a path\n'));
  send(served === null ? startingPage(request, url, options) : await pageOf(url, options, served));
}

function startingPage(request: IncomingMessage, url: URL, options: HttpEndpointOptions): Page {
  const { access, repair, tasks } = options;
  switch (url.pathname) {
    case '/livez':
    case '/healthz':
      return healthPage([], [], false);
    case '/readyz':
      return healthPage([startingCheck(repair())], tasks(), false);
    case '/metrics':
    case '/metrics/detailed': {
      // No user is known yet, so only the cluster key passes. The refusal of a valid user must not be audited.
      const needs = needsOfPage('GET', url.pathname);
      const isOpen = access.mode !== 'enforce';
      if (isOpen || access.objectionTo(principalOfRequest(access, request), needs) === null)
        return metricsPage(startingMetrics(tasks(), repair()));
      return textPage(503, 'The node is starting, and has not loaded its users yet. Try /readyz\n');
    }
    default:
      return textPage(503, 'The node is starting. Try /livez, /readyz or /metrics\n');
  }
}

async function pageOf(
  url: URL,
  { access, tasks }: HttpEndpointOptions,
  { node, metrics }: Served,
): Promise<Page> {
  const file = node.page?.files.get(url.pathname);
  if (file !== undefined) return filePage(file);
  const verbose = url.searchParams.has('verbose');
  switch (url.pathname) {
    case '/livez':
    case '/healthz':
      return healthPage(liveChecks(node.replica), [], verbose);
    case '/readyz':
      return healthPage(readyChecks(node, access.staleness?.message ?? null), tasks(), verbose);
    case '/metrics':
      return metricsPage(await metrics.render(METRICS_SERIES_MAX));
    case '/metrics/detailed':
      return metricsPage(await metrics.render(DETAILED_SERIES_MAX));
    default:
      return textPage(404, 'Not found. Try /livez, /readyz or /metrics\n');
  }
}

function metricsPage(body: Page['body']): Page {
  return { statusCode: 200, contentType: METRICS_CONTENT_TYPE, body };
}

function healthPage(
  checks: readonly Check[],
  tasks: readonly TaskReport[],
  verbose: boolean,
): Page {
  const statusCode = checks.every(({ ok }) => ok) ? 200 : 503;
  return textPage(statusCode, healthText(checks, tasks, verbose));
}

/** Forbids external resources, inline scripts and framing. */
const PAGE_HEADERS = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  // A newer version serves different files under the same names.
  'cache-control': 'no-cache',
} as const;

function filePage({ body, contentType }: PageFile): Page {
  return { statusCode: 200, contentType, body, headers: PAGE_HEADERS };
}

function textPage(statusCode: number, body: string): Page {
  return { statusCode, contentType: TEXT_CONTENT_TYPE, body };
}

/** null if the caller is authorised for the path. */
async function refusalPage(
  access: AccessGate,
  request: IncomingMessage,
  path: string,
): Promise<Page | null> {
  const { method = '' } = request;
  try {
    const [principal, named] = [principalOfRequest(access, request), { kind: `${method} ${path}` }];
    await access.authorize(
      principal,
      needsOfPage(method, path),
      named,
      purposeOfPage(method, path),
    );
    return null;
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    if (error.code === 'timeout') return textPage(503, `${error.message}\n`);
    return textPage(error.code === 'unauthenticated' ? 401 : 403, `${error.message}\n`);
  }
}

/** null: plain HTTP is acceptable, as it is for probes and scrapers. */
function httpsRedirect(request: IncomingMessage, url: URL | null): Page | null {
  if (url === null || isEncrypted(request) || isLoopback(request.socket.remoteAddress ?? ''))
    return null;
  if (HEALTH_PATHS.includes(url.pathname) || url.pathname.startsWith('/metrics')) return null;
  const location = `https://${request.headers.host ?? ''}${url.pathname}${url.search}`;
  return { ...textPage(307, 'The page requires HTTPS\n'), headers: { location } };
}

function respond(request: IncomingMessage, response: ServerResponse, page: Page): void {
  request.resume();
  const headers: Record<string, string> = {
    'content-type': page.contentType,
    'content-length': String(Buffer.byteLength(page.body)),
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
    ...page.headers,
  };
  if (page.statusCode === 405) headers['allow'] = 'GET, HEAD';
  if (page.statusCode === 401) headers['www-authenticate'] = 'Basic realm="mq-raft"';
  response.writeHead(page.statusCode, headers);
  response.end(request.method === 'HEAD' ? undefined : page.body);
}

function refuseGarbage(socket: Socket): void {
  if (socket.writable) socket.end('HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\n');
  else socket.destroy();
}

function listening(server: Server, host: string, port: number, asked: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const onError = (error: NodeJS.ErrnoException) => {
      const isTaken = error.code === 'EADDRINUSE';
      const message = isTaken
        ? `Cannot serve HTTP on ${asked}: the port is taken by another process`
        : `Cannot serve HTTP on ${asked}: ${error.message}`;
      reject(
        new FatalError(isTaken ? 'addressInUse' : 'badConfiguration', message, { cause: error }),
      );
    };
    server.once('error', onError);
    server.listen(port, host, () => {
      server.removeListener('error', onError);
      resolve();
    });
  });
}

function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}
