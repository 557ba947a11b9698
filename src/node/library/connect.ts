/** Checks the options of the library's client, and gives it the real clock and network. */

import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { oddCharacterIn } from '../../base/odd-characters.ts';
import { splitList } from '../../base/split-list.ts';
import type { Members } from '../../base/unknown-members.ts';
import { onceEach } from '../../base/warn-once.ts';
import { checkAtLeast, checkMembers } from '../../client/messaging/arguments.ts';
import { MessagingClient } from '../../client/messaging/messaging-client.ts';
import { NodeClock } from '../../io/node/node-clock.ts';
import { channelCredentialsOf, type SecurityOptions, signerOf } from './library-security.ts';

export interface ConnectOptions extends SecurityOptions {
  /** Timeout of a call including its retries. Default: 10 s. */
  readonly timeoutMs?: number;
}

const TIMEOUT_MS = 10_000;

const OPTIONS: Members = {
  // Credentials under another name cause only a warning: an open cluster serves such a program.
  credentials: [],
  ca: ['caCert', 'caFile', 'caPath'],
  cert: ['certificate', 'clientCert'],
  key: ['privateKey', 'clientKey'],
  tls: [],
  timeoutMs: [],
};

/** @param endpoints `host:port` of some nodes, with `;` between them; the others are found */
export function connect(endpoints: string, options: ConnectOptions = {}): MessagingClient {
  const warnOnce = onceEach(warn);
  checkMembers('the options of connect', options, OPTIONS, warnOnce);
  const timeoutMs = Number(options.timeoutMs ?? TIMEOUT_MS);
  checkAtLeast('timeoutMs', options.timeoutMs ?? TIMEOUT_MS, 1);
  const clock = new NodeClock();
  const seeds = splitList(endpoints);
  const isRight = seeds.length > 0 && seeds.every((address) => /:\d+$/.test(address));
  if (!isRight) throw new RangeError(`connect: '${endpoints}' is not of the form host:port`);
  const odd = oddCharacterIn(seeds.join());
  if (odd !== null) throw new RangeError(`connect: '${endpoints}' has ${odd}`);
  const newId = (): string => `01${randomBytes(16).toString('hex').toUpperCase()}`;
  return new MessagingClient({
    seeds,
    timeoutMs,
    newId,
    clock,
    warn: warnOnce,
    credentials: channelCredentialsOf(options, clock),
    sign: signerOf(options, clock),
    onHandlerError: (error, { id, topic }) => {
      warn(`Message ${id} of ${topic} failed and will be redelivered: ${textOf(error)}`);
    },
    onDecideError: (error, { id, topic }) => {
      warn(
        `The transaction outcome of message ${id} of ${topic} is unknown, and will be checked again: ${textOf(error)}`,
      );
    },
    // A header takes ASCII only.
    clientId: `${encodeURIComponent(hostname())}@${process.pid}@${newId()}`,
  });
}

function warn(text: string): void {
  process.emitWarning(text, 'mq-raft');
}

function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
