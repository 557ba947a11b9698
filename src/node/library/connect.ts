/** Checks the options of the library's client, and gives it the real clock and network. */

import { hostname } from 'node:os';
import { oddCharacterIn } from '../../base/odd-characters.ts';
import { splitList } from '../../base/split-list.ts';
import type { Members } from '../../base/unknown-members.ts';
import { onceEach } from '../../base/warn-once.ts';
import { checkAtLeast, checkMembers } from '../../client/messaging/arguments.ts';
import { idMaker } from '../../client/messaging/ids.ts';
import { MessagingClient, type OpenTelemetry } from '../../client/messaging/messaging-client.ts';
import { NodeChannel } from '../../client/messaging/node-channel.ts';
import { NodeClock } from '../../io/node/node-clock.ts';
import { channelCredentialsOf, type SecurityOptions, signerOf } from './library-security.ts';

export interface ConnectOptions extends SecurityOptions {
  /** Timeout of a call including its retries. Default: 10 s. */
  readonly timeoutMs?: number;
  /** `import * as openTelemetry from '@opentelemetry/api'`. A handler then runs in the context of its message's send. */
  readonly openTelemetry?: OpenTelemetry;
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
  openTelemetry: [],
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
  const newId = idMaker();
  // A header takes ASCII only.
  const clientId = `${encodeURIComponent(hostname())}@${process.pid}@${newId()}`;
  const credentials = channelCredentialsOf(options, clock);
  const channel = { clientId, credentials, sign: signerOf(options, clock) };
  const { openTelemetry } = options;
  if (openTelemetry != null && typeof openTelemetry.propagation?.inject !== 'function')
    throw new TypeError('connect: openTelemetry must be the module @opentelemetry/api');
  return new MessagingClient({
    seeds,
    timeoutMs,
    clientId,
    newId,
    clock,
    openChannel: (address) => new NodeChannel(address, channel),
    openTelemetry: openTelemetry ?? undefined,
    warn: warnOnce,
    onUnheard: ({ message, reason }) =>
      reason === 'handlerFailed' || reason === 'invalidBody' ? warn(message) : warnOnce(message),
  });
}

function warn(text: string): void {
  process.emitWarning(text, 'mq-raft');
}
