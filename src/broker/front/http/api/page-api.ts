/**
 * The page's API: `GET /api/NAME` and `POST /api/NAME`, declared in src/page/api.ts. Authorization is in sign-in.ts and
 * callers.ts; the handlers are in questions.ts and changes.ts.
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import { sizeText } from '../../../../base/size-text.ts';
import { AdminError } from '../../../../protocol/admin/admin.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { AccessGate } from '../../access/access-gate.ts';
import { userOf } from '../../access/actor.ts';
import { outcomeOf } from '../../access/grpc-principal.ts';
import { needsOfMessages, needsOfPage, peerOf, purposeOfPage } from '../http-access.ts';
import { API_LIMITS } from '../limits.ts';
import { type Right, refusalOf } from './callers.ts';
import type { AnyChange } from './change.ts';
import { changeHandlers } from './changes.ts';
import type { PageSources } from './page-sources.ts';
import { type AnyQuestion, questionHandlers } from './questions.ts';
import { SharedAnswers } from './shared-answers.ts';
import { type Visitor, Visitors } from './sign-in.ts';

export const API_PREFIX = '/api/';

interface Answer {
  readonly statusCode: number;
  readonly body: object;
  readonly cookie?: string;
}

export class PageApi {
  readonly #sources: PageSources;
  readonly #access: AccessGate;
  readonly #visitors: Visitors;
  readonly #shared: SharedAnswers;
  readonly #questions: ReadonlyMap<string, AnyQuestion>;
  readonly #changes: ReadonlyMap<string, AnyChange>;

  constructor(sources: PageSources, access: AccessGate) {
    this.#sources = sources;
    this.#access = access;
    this.#visitors = new Visitors(sources, access);
    this.#shared = new SharedAnswers(sources.clock);
    const questions: object = questionHandlers(sources, this.#shared);
    // Every parameter is a string or absent; the handlers validate them.
    this.#questions = new Map(Object.entries(questions as Readonly<Record<string, AnyQuestion>>));
    this.#changes = new Map(Object.entries(changeHandlers(sources)));
  }

  async respond(request: IncomingMessage, response: ServerResponse, url: URL): Promise<void> {
    // A request whose body was not read to its end loses its socket.
    const failed = { peer: peerOf(request), request: request.headers };
    const { statusCode, body, cookie } = await this.#answer(request, url).catch(
      async (error: unknown) => {
        await this.#access.pacer.delayFor(error, failed, this.#sources.clock);
        return errorOf(error);
      },
    );
    const text = JSON.stringify(body);
    if (response.destroyed) return;
    response.writeHead(statusCode, {
      'content-type': 'application/json; charset=utf-8',
      'content-length': String(Buffer.byteLength(text)),
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff',
      'cross-origin-resource-policy': 'same-origin',
      ...(cookie !== undefined && { 'set-cookie': cookie }),
    });
    response.end(request.method === 'HEAD' ? undefined : text);
  }

  async #answer(request: IncomingMessage, url: URL): Promise<Answer> {
    const name = url.pathname.slice(API_PREFIX.length);
    const { method = '' } = request;
    let visitor = this.#visitors.of(request);
    const named = { kind: `${method} ${url.pathname}` };
    const checkBrowser = (right: Right): void => {
      const trust = {
        hostNames: this.#sources.hostNames,
        isGuarded: visitor.mayChange,
        token: visitor.csrfToken,
      };
      const refusal = refusalOf(request, right, trust);
      if (refusal !== null) this.#access.refuse(visitor.principal, named, refusal);
    };
    checkBrowser('look');
    const isByRules = this.#access.mode === 'enforce' && method !== 'POST';
    const needs = (isByRules ? needsOfMessages(url) : null) ?? needsOfPage(method, url.pathname);
    const caller = await this.#access.authorize(
      visitor.principal,
      needs,
      named,
      purposeOfPage(method, url.pathname),
    );
    // The confirmed copy may know a user that this node lacked.
    if (caller !== visitor.principal) visitor = this.#visitors.of(request);
    if (method !== 'POST') {
      const ask = this.#questions.get(name);
      if (ask === undefined) return error(404, worded('noSuchQuestion', { name }));
      return { statusCode: 200, body: await ask(Object.fromEntries(url.searchParams), visitor) };
    }
    const done = { statusCode: 200, body: {} };
    if (name === 'signIn')
      return { ...done, cookie: await this.#visitors.signIn(request, await jsonOf(request)) };
    if (name === 'signInLink')
      return { ...done, body: await this.#visitors.signInLink(await jsonOf(request)) };
    if (name === 'signOut')
      return { ...done, cookie: await this.#visitors.signOut(request, visitor) };
    checkBrowser('change');
    return this.#change(name, request, visitor);
  }

  async #change(
    name: string,
    request: IncomingMessage,
    { principal, session }: Visitor,
  ): Promise<Answer> {
    const change = this.#changes.get(name);
    if (change === undefined) return error(404, worded('noSuchChange', { name }));
    const order = await jsonOf(request);
    if (typeof order !== 'object') return error(400, worded('changeNotObject'));
    const named = { ...order, kind: `POST ${API_PREFIX}${name}` };
    // A person's name can leave no room for the node's.
    const person = session.person === null ? null : userOf(principal);
    const actor = person ?? `${session.user ?? 'page'}@${session.nodeId}`;
    const act = () => change(order, { actor, principal });
    try {
      return {
        statusCode: 200,
        body: await this.#access.withAuthorization(principal, 'operator', named, act, {
          errorOf: outcomeOf,
        }),
      };
    } finally {
      this.#shared.forget();
    }
  }
}

/** undefined: the body is no JSON. @throws BrokerError if it is too long */
async function jsonOf(request: IncomingMessage): Promise<unknown> {
  const parts: Buffer[] = [];
  let sizeBytes = 0;
  for await (const part of request) {
    // Without an encoding, a request brings buffers.
    const bytes = part as Buffer;
    sizeBytes += bytes.length;
    if (sizeBytes > API_LIMITS.bodySizeBytesMax)
      throw brokerError('changeTooLarge', { size: sizeText(API_LIMITS.bodySizeBytesMax) });
    parts.push(bytes);
  }
  try {
    return JSON.parse(Buffer.concat(parts).toString('utf8'));
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return undefined;
  }
}

function error(statusCode: number, { message, reason }: Worded): Answer {
  return { statusCode, body: { error: message, reason } };
}

const STATUS_CODES: Readonly<Record<string, number>> = {
  topicNotFound: 404,
  groupNotFound: 404,
  invalidTransaction: 404,
  forbidden: 403,
  busy: 503,
  timeout: 503,
  underRepair: 503,
  diskFull: 507,
  standbyBehind: 503,
  unauthenticated: 401,
  unsupported: 501,
  internal: 500,
};

/** Rethrows unexpected errors, which are bugs. */
function errorOf(error: unknown): Answer {
  if (!(error instanceof BrokerError) && !(error instanceof AdminError)) throw error;
  const { code, message, reason } = error;
  return {
    statusCode: STATUS_CODES[code] ?? 400,
    body: { error: message, code, ...(reason && { reason }) },
  };
}
