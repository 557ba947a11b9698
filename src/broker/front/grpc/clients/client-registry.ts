/**
 * The gRPC clients known to this node: their telemetry streams, latest settings and last activity. Reports to the leader which
 * are alive, because a push consumer's deliveries are renewed only while it is.
 *
 * One client id has several streams and re-creates them quickly. A client is gone when it unregisters, or when its last stream
 * has closed and it has been silent for a grace period.
 */

import { SetMap } from '../../../../base/set-map.ts';
import {
  type Bound,
  estimatedBytesOf,
  type Holder,
  type Lease,
  Shares,
} from '../../../../base/shares.ts';
import type { Clock, Timer } from '../../../../io/clock.ts';
import { LANGUAGE } from '../../../../protocol/grpc-v2/enums.ts';
import type { Settings, WireMessage } from '../../../../protocol/grpc-v2/types.ts';
import type { BrokerRequest, ReceiveRequest } from '../../../common/broker-api.ts';
import type { Caller } from '../caller.ts';
import { isNodeClient } from '../dialing.ts';
import {
  CLIENT_GONE_GRACE_MS,
  CLIENT_REPORT_INTERVAL_MS_MAX,
  CLIENT_REPORT_INTERVAL_MS_MIN,
  CLIENT_SHARES,
  CLIENT_SILENCE_MS_MAX,
  CLIENT_STREAMS,
  CLIENT_SWEEP_MS,
} from '../limits.ts';
import { storageName } from '../resource-names.ts';
import { CODE, StatusError } from '../status-codes.ts';
import type { BackgroundCalls } from './background-calls.ts';
import { RecentSenders } from './recent-senders.ts';
import { isLiteClient, isLiteType, languageOf } from './settings.ts';

/** An application adds this to a client id to say that no other thread has it. */
const UUID_SUFFIX = /@[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

export interface OrphanedTransaction {
  readonly message: WireMessage;
  readonly transactionId: string;
}

export interface ClientStream {
  /** `ip:port` of the other end. */
  readonly peer: string;
  /** `host:port` that the client meant to reach; another node's address after a failover. */
  readonly wanted: string;
  /** The namespace from the client's headers. */
  readonly namespace: string;
  readonly version: string;
  readonly user?: string | undefined;
  readonly holder: Holder;
  /** @returns false when the client cannot be asked at the moment */
  askAbout(topic: string, transaction: OrphanedTransaction): boolean;
  /** @returns false when the client cannot be told at the moment */
  unsubscribeLite(liteTopic: string): boolean;
  /** Called when the client sends a heartbeat outside this stream. */
  onHeartbeat(): void;
  /** Ends the server's side of the stream with OK. */
  end(): void;
}

/** `proven`: only those that have sent transactional messages to the topic. */
type Producers = 'proven' | 'all';

export interface LiveClient {
  readonly clientId: string;
  readonly settings: Settings;
  readonly stream: ClientStream;
}

export interface LiveConsumer extends LiveClient {
  readonly group: string;
}

interface Client {
  readonly id: string;
  /** Oldest first. */
  readonly streams: Set<ClientStream>;
  /** Two connections began to use this client id at the same time. */
  isShared: boolean;
  settings: Settings | null;
  /** The stream that brought the settings. */
  settingsFrom: ClientStream | null;
  /** The memory of the settings, once that stream has closed. */
  settingsLease: Lease | null;
  /** The topics that the settings announce for publishing. */
  topics: readonly string[];
  readonly holder: Holder;
  /** Counts a client that sends heartbeats without a stream. */
  streamlessLease: Lease | null;
  /** The client type from heartbeats; 0: no heartbeat has named one. */
  heartbeatType: number;
  /** Topics to which the client has sent transactional messages. */
  readonly transactionTopics: Set<string>;
  heardAtMs: number;
  reportedAtMs: number;
  streamsToldAtMs: number;
  goneTimer: Timer | null;
  streamEnd: AbortController | null;
}

/**
 * Invariant: `#leases` has one entry per open stream. `#proven` is a subset of `#producers`, and both have only clients
 * in `#clients`.
 */
export class ClientRegistry {
  readonly senders = new RecentSenders();
  readonly #clients = new Map<string, Client>();
  readonly #streamless: Shares;
  readonly #settingsBytes: Shares;
  readonly #proofs: Shares;
  /** The memory of each open stream's settings. A stream may outlast its client. */
  readonly #leases = new Map<ClientStream, Lease>();
  /** Producers by topic: those that have sent transactional messages to it, and with them those that announce it. */
  readonly #proven = new SetMap<Client>();
  readonly #producers = new SetMap<Client>();
  readonly #clock: Clock;
  readonly #background: BackgroundCalls;
  #sweepTimer: Timer;
  #closed = false;

  constructor(
    clock: Clock,
    background: BackgroundCalls,
    bounds: Record<keyof typeof CLIENT_SHARES, Bound> = CLIENT_SHARES,
  ) {
    this.#streamless = new Shares(bounds.streamless);
    this.#settingsBytes = new Shares(bounds.settings);
    this.#proofs = new Shares(bounds.proofs);
    this.#clock = clock;
    this.#background = background;
    this.#sweepTimer = clock.setTimer(CLIENT_SWEEP_MS, () => this.#sweep());
  }

  get clientCount(): number {
    return this.#clients.size;
  }

  get streamCount(): number {
    return this.#leases.size;
  }

  settingsOf(clientId: string): Settings | null {
    return this.#clients.get(clientId)?.settings ?? null;
  }

  /** Aborts when one of the client's streams ends. @returns null if it has none */
  streamEndOf(clientId: string): AbortSignal | null {
    const client = this.#clients.get(clientId);
    if (client === undefined || client.streams.size === 0) return null;
    client.streamEnd ??= new AbortController();
    return client.streamEnd.signal;
  }

  /** Whether the client is registered, and has sent a heartbeat or opened a stream since then. */
  isHeardSince(clientId: string, monotonicMs: number): boolean {
    return (this.#clients.get(clientId)?.heardAtMs ?? Number.NEGATIVE_INFINITY) >= monotonicMs;
  }

  /**
   * What a poll says about lite topics. After a restart of this node, some clients take minutes to send their settings again.
   * Their heartbeats come sooner. A program that names no version is no official client, and may never send either.
   */
  litenessOf({ clientId, software }: Caller): Pick<ReceiveRequest, 'isLite' | 'mayBeLite'> {
    const { heartbeatType = 0, settings = null } = this.#clients.get(clientId) ?? {};
    if (settings !== null) return { isLite: isLiteType(settings.clientType) };
    if (heartbeatType !== 0) return { isLite: isLiteType(heartbeatType) };
    return software.version === '' ? {} : { mayBeLite: true };
  }

  /**
   * A sender id that is stable across retries. The Node client builds its id from host, process, a per-thread counter and the
   * millisecond, so worker threads that start together share one and only the connection tells them apart. Other clients open
   * several connections to a node.
   *
   * One Node client keeps a stream for every list of addresses that it has had (dialing.ts). To this node, that looks exactly
   * like two threads with one list each, so it counts as shared too. So does a connection whose stream has not arrived.
   */
  senderOf({ clientId, peer, software }: Caller): string {
    const client = this.#clients.get(clientId);
    const mayBeThread = isNodeClient(software)
      ? client === undefined || !isOneThread(client, peer)
      : client?.isShared === true &&
        client.settings !== null &&
        languageOf(client.settings) === LANGUAGE.nodeJs;
    return mayBeThread && !UUID_SUFFIX.test(clientId) ? `${clientId} ${peer}` : clientId;
  }

  /** Notifies only lite consumers; other clients would fail on the command. @returns whether the client is connected here */
  lostLiteTopic(clientId: string, liteTopic: string): boolean {
    const client = this.#clients.get(clientId);
    if (client === undefined || isLiteClient(client.settings) !== true) return false;
    return [...client.streams].reverse().some((stream) => stream.unsubscribeLite(liteTopic));
  }

  /** The clients that have an open stream and have sent their settings, each with its newest stream. */
  *live(): Generator<LiveClient> {
    for (const { id: clientId, streams, settings } of this.#clients.values()) {
      const stream = [...streams].at(-1);
      if (stream !== undefined && settings !== null) yield { clientId, settings, stream };
    }
  }

  *consumers(): Generator<LiveConsumer> {
    for (const client of this.live()) {
      const group = client.settings.subscription?.group ?? null;
      if (group !== null) yield { ...client, group: storageName(group, client.stream.namespace) };
    }
  }

  sent(caller: Caller, topic: string, isTransactional: boolean, user?: string): void {
    const client = this.#clients.get(caller.clientId);
    if (isTransactional && client !== undefined) this.#prove(client, topic);
    // This package's client names no version, and announces only the topics whose transactions it answers.
    if (caller.software.version === '' || !client?.settings)
      this.senders.sent({ caller, user }, topic, this.#clock.monotonicMs());
  }

  /** Whether a producer with an open stream announces the topic, or has sent transactional messages to it. */
  hasProducer(topic: string, among: Producers): boolean {
    for (const { streams } of this.#indexOf(among).get(topic)) if (streams.size > 0) return true;
    return false;
  }

  /** Tries the streams of such producers in turn, until `ask` returns true. */
  askProducer(topic: string, among: Producers, ask: (stream: ClientStream) => boolean): boolean {
    const isAsked = ({ streams }: Client) => [...streams].reverse().some(ask);
    return this.#indexOf(among).nextRoundRobin(topic, isAsked) !== null;
  }

  /** @throws StatusError when the user has too many clients without a stream. */
  heartbeat(clientId: string, clientType: number, holder: Holder): void {
    const known = this.#clients.get(clientId);
    const isCounted =
      known !== undefined && (known.streams.size > 0 || known.streamlessLease !== null);
    const lease = isCounted ? null : this.#streamless.lease(holder);
    refuseIf(lease?.resize(1) ?? null);
    const client = this.#heard(clientId, holder);
    client.streamlessLease ??= lease;
    client.heartbeatType = clientType || client.heartbeatType;
    const isRecent = client.heardAtMs - client.streamsToldAtMs < CLIENT_STREAMS.heartbeatPeriodMs;
    if (isRecent && client.streams.size >= CLIENT_STREAMS.manyCount) return;
    client.streamsToldAtMs = client.heardAtMs;
    for (const stream of client.streams) stream.onHeartbeat();
  }

  /** @throws StatusError when the client has too many streams. */
  streamOpened(clientId: string, stream: ClientStream): void {
    const { countMax, manyCount } = CLIENT_STREAMS;
    const client = this.#heard(clientId, stream.holder);
    if (client.streams.size >= countMax) {
      const limit = `This client id is at its limit of ${countMax} Telemetry streams.`;
      throw new StatusError(CODE.tooManyRequests, `${limit} Give each client its own id.`);
    }
    // The other stream may be left over from a connection that broke unnoticed. That costs a duplicate, never a message.
    const isAlike = ({ peer, wanted }: ClientStream) =>
      peer !== stream.peer && wanted === stream.wanted;
    client.isShared ||= client.streams.size >= manyCount || [...client.streams].some(isAlike);
    client.streams.add(stream);
    client.streamlessLease?.resize(0);
    client.streamlessLease = null;
    this.#leases.set(stream, this.#settingsBytes.lease(stream.holder));
  }

  /** @throws StatusError when the settings of the connection or the user would take too much memory. */
  settingsChanged(clientId: string, stream: ClientStream, settings: Settings): void {
    const topics = settings.publishing?.topics ?? [];
    const sizeBytes = estimatedBytesOf(settings) + topics.length * stream.namespace.length;
    refuseIf(this.#leases.get(stream)?.resize(sizeBytes) ?? null);
    const client = this.#clients.get(clientId);
    if (client?.streams.has(stream) !== true) return;
    this.#dropSettings(client);
    client.settings = settings;
    client.settingsFrom = stream;
    client.topics = topics.map((topic) => storageName(topic, stream.namespace));
    for (const topic of client.topics) this.#producers.add(topic, client);
  }

  streamClosed(clientId: string, stream: ClientStream): void {
    const client = this.#clients.get(clientId);
    const lease = this.#leases.get(stream);
    if (lease === undefined) return;
    this.#leases.delete(stream);
    if (client?.settingsFrom === stream) {
      client.settingsFrom = null;
      client.settingsLease = lease;
    } else lease.resize(0);
    if (client?.streams.delete(stream) !== true || this.#closed) return;
    client.streamEnd?.abort();
    client.streamEnd = null;
    if (client.streams.size > 0 || client.goneTimer !== null) return;
    client.goneTimer = this.#clock.setTimer(CLIENT_GONE_GRACE_MS, () => this.#gone(client));
  }

  /** The client announced its termination. Its open streams end on their own. Any user can name any client id. */
  terminated(clientId: string, caller: Holder): void {
    const client = this.#clients.get(clientId);
    if (client !== undefined && client.holder.name === caller.name) this.#forget(client);
    this.#report(caller, { kind: 'clientGone', clientId, userName: caller.name });
  }

  /** Ends all streams with OK, without reporting the clients as gone. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#sweepTimer.cancel();
    for (const client of this.#clients.values()) {
      client.goneTimer?.cancel();
      for (const stream of client.streams) stream.end();
    }
    this.#clients.clear();
  }

  #heard(clientId: string, holder: Holder): Client {
    const nowMs = this.#clock.monotonicMs();
    const client = this.#clients.get(clientId) ?? this.#remember(clientId, holder);
    client.heardAtMs = nowMs;
    client.goneTimer?.cancel();
    client.goneTimer = null;
    if (nowMs - client.reportedAtMs >= CLIENT_REPORT_INTERVAL_MS_MIN) this.#reportSeen(client);
    return client;
  }

  #remember(clientId: string, holder: Holder): Client {
    const client: Client = {
      id: clientId,
      streams: new Set(),
      isShared: false,
      settings: null,
      settingsFrom: null,
      settingsLease: null,
      topics: [],
      holder,
      streamlessLease: null,
      heartbeatType: 0,
      transactionTopics: new Set(),
      heardAtMs: 0,
      reportedAtMs: Number.NEGATIVE_INFINITY,
      streamsToldAtMs: Number.NEGATIVE_INFINITY,
      goneTimer: null,
      streamEnd: null,
    };
    this.#clients.set(clientId, client);
    return client;
  }

  #indexOf(among: Producers): SetMap<Client> {
    return among === 'proven' ? this.#proven : this.#producers;
  }

  #prove(client: Client, topic: string): void {
    if (client.transactionTopics.has(topic) || this.#proofs.take(client.holder) !== null) return;
    client.transactionTopics.add(topic);
    this.#proven.add(topic, client);
    this.#producers.add(topic, client);
  }

  #dropSettings(client: Client): void {
    client.settingsLease?.resize(0);
    client.settingsLease = null;
    for (const topic of client.topics)
      if (!client.transactionTopics.has(topic)) this.#producers.delete(topic, client);
  }

  #gone(client: Client): void {
    this.#forget(client);
    const { holder, id: clientId } = client;
    this.#report(holder, { kind: 'clientGone', clientId, userName: holder.name });
  }

  #forget(client: Client): void {
    client.goneTimer?.cancel();
    client.goneTimer = null;
    client.streamEnd?.abort();
    this.#clients.delete(client.id);
    client.streamlessLease?.resize(0);
    this.#proofs.give(client.holder, client.transactionTopics.size);
    for (const topic of client.transactionTopics) {
      this.#proven.delete(topic, client);
      this.#producers.delete(topic, client);
    }
    this.#dropSettings(client);
  }

  #reportSeen(client: Client): void {
    client.reportedAtMs = this.#clock.monotonicMs();
    const { holder, id: clientId } = client;
    this.#report(holder, { kind: 'clientSeen', clientId, userName: holder.name });
  }

  #report(holder: Holder, notice: BrokerRequest & { readonly clientId: string }): void {
    this.#background.submit(holder, `client ${notice.clientId}`, notice);
  }

  /** An open stream counts as activity; a silent client without one is removed. It may talk to other nodes, so it is not reported as gone. */
  #sweep(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const client of this.#clients.values()) {
      const hasStream = client.streams.size > 0;
      if (hasStream && nowMs - client.reportedAtMs >= CLIENT_REPORT_INTERVAL_MS_MAX) {
        this.#reportSeen(client);
      }
      if (!hasStream && nowMs - client.heardAtMs >= CLIENT_SILENCE_MS_MAX) this.#forget(client);
    }
    this.senders.sweep(nowMs);
    this.#sweepTimer = this.#clock.setTimer(CLIENT_SWEEP_MS, () => this.#sweep());
  }
}

/** Whether the streams show one thread with this id, on this connection or on one that has closed since. */
function isOneThread({ isShared, settings, streams }: Client, peer: string): boolean {
  if (isShared) return false;
  return streams.size === 0 ? settings !== null : [...streams].some((each) => each.peer === peer);
}

function refuseIf(refusal: string | null): void {
  if (refusal !== null) throw new StatusError(CODE.tooManyRequests, refusal);
}
