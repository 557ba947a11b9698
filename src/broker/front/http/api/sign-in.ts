/** Who is using the page: signing in and out, and what the visitor may do. */

import type { IncomingMessage } from 'node:http';
import * as z from 'zod';
import type { Questions, Session, SignInLink } from '../../../../page/api.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { onCluster, onTopic } from '../../../../protocol/security/access.ts';
import { parseToken } from '../../../../protocol/security/access-token.ts';
import { signatureOfSecret } from '../../../../protocol/security/signature.ts';
import type { AccessGate, Principal } from '../../access/access-gate.ts';
import { ipOfPeer } from '../../access/authenticator.ts';
import { peerOf, principalOfRequest } from '../http-access.ts';
import { isProxied } from './callers.ts';
import { filled } from './form.ts';
import type { PageSources } from './page-sources.ts';
import { Sessions } from './sessions.ts';

export interface Visitor {
  readonly principal: Principal;
  readonly mayChange: boolean;
  readonly mayRead: (topic: string) => boolean;
  readonly csrfToken: string;
  /** The session as reported to the page. */
  readonly session: Session;
}

const SIGN_IN = { kind: 'signIn' };
const signInForm = z.object({ user: z.string().trim(), secret: z.string() });
const linkForm = z.object({ redirectUrl: z.string() });
const callbackForm = z.object({
  callbackUrl: z.string(),
  state: z.string(),
  nonce: z.string(),
  verifier: z.string(),
});

export type QuestionHandlers = {
  readonly [Name in keyof Questions]: (
    asks: Questions[Name]['asks'],
    visitor: Visitor,
  ) => Promise<Questions[Name]['answer']> | Questions[Name]['answer'];
};

export class Visitors {
  readonly #sources: PageSources;
  readonly #access: AccessGate;
  readonly #sessions: Sessions;

  constructor(sources: PageSources, access: AccessGate) {
    const { clusterId, groupId, nodeId } = sources.identity;
    this.#sources = sources;
    this.#access = access;
    this.#sessions = new Sessions(sources.clock, `${clusterId}.${groupId}.${nodeId}`);
    // End sessions at once: a browser may send no request between the disabling of its user and a later enabling.
    access.onUsersChanged(() =>
      this.#sessions.endUnless((user) => access.objectionTo(user, 'anyUser') === null),
    );
  }

  /** Permissions are evaluated for each request. */
  of(request: IncomingMessage): Visitor {
    const [access, { identity, people, token }] = [this.#access, this.#sources];
    const from = ipOfPeer(peerOf(request));
    const session = this.#sessions.use(request);
    const principal =
      session === null ? principalOfRequest(access, request) : { ...session.user, from };
    const isKnown = access.objectionTo(principal, 'anyUser') === null;
    if (!isKnown) this.#sessions.close(request);
    const isEnforced = access.mode === 'enforce';
    const isTrustedAddress = !isEnforced && !isProxied(request) && access.isAdminNetwork(from);
    const mayChange = isTrustedAddress || access.objectionTo(principal, 'operator') === null;
    const csrfToken = session?.csrfToken ?? token;
    const mustSignIn = isEnforced && !isKnown;
    return {
      principal,
      mayChange,
      mayRead: (topic) =>
        !isEnforced || access.objectionTo(principal, [onTopic(topic, 'sub')]) === null,
      csrfToken,
      session: {
        ...identity,
        version: mustSignIn ? '' : identity.version,
        token: mayChange ? csrfToken : null,
        user: isKnown && principal.kind === 'user' ? principal.name : null,
        person: (isKnown && principal.kind === 'user' && principal.person) || null,
        hasProvider: people.hasProvider,
        hasAccessControl: access.mode !== 'off',
        mustSignIn,
        maySignOut: isKnown && session !== null,
      },
    };
  }

  /** @returns the Set-Cookie header. @throws BrokerError badRequest, unauthenticated, forbidden */
  async signIn(request: IncomingMessage, body: unknown): Promise<string> {
    const access = this.#access;
    const needs = [onCluster('get')];
    const callback = callbackForm.safeParse(body);
    if (callback.success) {
      const from = ipOfPeer(peerOf(request));
      const { principal } = await this.#sources.people.signIn(callback.data, from);
      const objection = access.objectionTo(principal, needs);
      if (objection !== null) access.refuse(principal, SIGN_IN, objection);
      return this.#sessions.open(request, principal);
    }
    const form = filled(signInForm, body);
    // A token pasted into the name field must not reach the audit trail as an unknown user.
    const proof =
      parseToken(form.secret.trim()) ?? parseToken(form.user) ?? signatureOfSecret(form);
    const claimed = access.principalOf(proof, peerOf(request));
    access.requireCurrent(claimed, 'operator', 'diagnosis');
    const principal = await access.authorize(claimed, needs, SIGN_IN, 'diagnosis');
    const objection = access.objectionTo(principal, needs);
    if (objection !== null || principal.kind !== 'user') {
      return access.refuse(principal, SIGN_IN, objection ?? brokerError('nodeSignIn'));
    }
    await access.audit.record(principal, SIGN_IN, 'done');
    return this.#sessions.open(request, principal);
  }

  /** The node keeps nothing, so any node can end the sign-in. The provider checks the address. */
  signInLink(body: unknown): Promise<SignInLink> {
    return this.#sources.people.beginCodeFlow(filled(linkForm, body).redirectUrl);
  }

  /** @returns the Set-Cookie header */
  async signOut(request: IncomingMessage, { principal, session }: Visitor): Promise<string> {
    const cookie = this.#sessions.close(request);
    if (session.maySignOut) await this.#access.audit.record(principal, { kind: 'signOut' }, 'done');
    return cookie;
  }
}
