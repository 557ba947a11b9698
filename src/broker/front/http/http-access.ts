/** The permissions that HTTP paths need, and the credentials of a request: Basic, Bearer or a client certificate. */
import type { IncomingMessage } from 'node:http';
import { verifiedIdentityOf } from '../../../io/certificate-identity.ts';
import { type Needs, onCluster, onGroup, onTopic } from '../../../protocol/security/access.ts';
import { tokenOfHeader } from '../../../protocol/security/access-token.ts';
import { signatureOfBasic } from '../../../protocol/security/signature.ts';
import type { AccessGate, Principal } from '../access/access-gate.ts';

import type { Purpose } from '../access/current-rules.ts';

export const HEALTH_PATHS: readonly string[] = ['/livez', '/healthz', '/readyz'];

/** The files of the page hold no data, and the sign-in form is among them. */
const PUBLIC = new Set([
  ...HEALTH_PATHS,
  '/',
  '/page.js',
  '/page.css',
  '/icon.svg',
  '/favicon.ico',
  '/api/session',
  '/api/signIn',
  '/api/signInLink',
  '/api/signOut',
]);

/** These queries show messages of the topic that they name. */
const OF_TOPIC = ['delayed', 'find', 'message', 'trace', 'row', 'rows', 'queued'];

/** These paths show the messages of all topics, or the users and what they did. */
const FOR_OPERATORS = new Set(
  [...OF_TOPIC, 'letters', 'waiting', 'audit', 'users'].map((name) => `/api/${name}`),
);

/** These paths report the state of a group that has no leader. */
const FOR_DIAGNOSIS = new Set([
  '/metrics',
  '/metrics/detailed',
  '/api/overview',
  '/api/checks',
  '/api/operations',
]);

export function purposeOfPage(method: string, path: string): Purpose {
  if (needsOfPage(method, path) === 'operator') return 'any';
  return FOR_DIAGNOSIS.has(path) ? 'diagnosis' : 'read';
}

export function needsOfPage(method: string, path: string): Needs {
  if (PUBLIC.has(path)) return 'anybody';
  return method === 'POST' || FOR_OPERATORS.has(path) ? 'operator' : [onCluster('get')];
}

/** With `enforce`, the rules decide which messages a user sees, as on the command line. null: the path shows no messages. */
export function needsOfMessages({ pathname, searchParams }: URL): Needs | null {
  const [name, topic] = [pathname.slice('/api/'.length), searchParams.getAll('topic').at(-1) ?? ''];
  if (name === 'letters')
    return [onCluster('get'), onGroup(searchParams.getAll('group').at(-1) ?? '', 'sub')];
  // These two look in all topics, and their handlers leave out what the user may not read.
  if (name === 'waiting' || (name === 'find' && topic === '')) return [onCluster('get')];
  return OF_TOPIC.includes(name) ? [onCluster('get'), onTopic(topic, 'sub')] : null;
}

export function principalOfRequest(access: AccessGate, request: IncomingMessage): Principal {
  const { authorization } = request.headers;
  const proof = signatureOfBasic(authorization) ?? tokenOfHeader(authorization);
  return access.principalOf(proof, peerOf(request), verifiedIdentityOf(request.socket));
}

/** `ip:port` */
export function peerOf({ socket }: Pick<IncomingMessage, 'socket'>): string {
  return `${socket.remoteAddress ?? ''}:${socket.remotePort ?? 0}`;
}

export function isEncrypted({ socket }: IncomingMessage): boolean {
  return 'encrypted' in socket;
}
