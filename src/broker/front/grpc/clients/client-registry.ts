/**
 * The gRPC clients known to this node: their telemetry streams, latest settings and last activity. Reports to the leader which
 * are alive, because a push consumer's deliveries are renewed only while it is.
 *
 * One client id has several streams and re-creates them quickly. A client is gone when it unregisters, or when its last stream
 * has closed and it has been silent for a grace period.
 */

import type { Clock, Timer } from '../../../../io/clock.ts';
import { LANGUAGE } from '../../../../protocol/grpc-v2/enums.ts';
import type { Settings, WireMessage } from '../../../../protocol/grpc-v2/types.ts';
import type { ReceiveRequest } from '../../../common/broker-api.ts';
import type { Caller } from '../caller.ts';
import {
  CLIENT_COUNT_MAX,
  CLIENT_GONE_GRACE_MS,
  CLIENT_REPORT_INTERVAL_MS_MAX,
  CLIENT_REPORT_INTERVAL_MS_MIN,
  CLIENT_SETTINGS_BYTES_MAX,
  CLIENT_SILENCE_MS_MAX,
  CLIENT_SWEEP_MS,
  CLIENTS_ALIKE_MS_MAX,
} from '../limits.ts';
import { storageName } from '../resource-names.ts';
import { CODE, StatusError } from '../status-codes.ts';
import type { BackgroundCalls } from './background-calls.ts';
import { RecentSenders } from './recent-senders.ts';
import { isLiteClient, isLiteType, languageOf } from './settings.ts';

/** An application adds this to a client id to say that no other thread has it. */
const UUID_SUFFIX = /@[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/** The heap that an empty decoded message takes. */
const OBJECT_SIZE_BYTES = 110;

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
  /** @returns false when the client cannot be asked at the moment */
  askAbout(topic: string, transaction: OrphanedTransaction): boolean;
  /** @returns false when the client cannot be told at the moment */
  unsubscribeLite(liteTopic: string): boolean;
  /** Called when the client sends a heartbeat outside this stream. */
  onHeartbeat(): void;
  /** Ends the server's side of the stream with OK. */
  end(): void;
}

/** A client with an open stream that publishes to a topic. */
export interface LiveProducer {
  readonly streams: readonly ClientStream[];
  /** The client has sent transactional messages to the topic. */
  readonly isProven: boolean;
}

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
  /** The client's streams, each with the time at which it was opened. */
  readonly streams: Map<ClientStream, number>;
  /** Two connections began to use this client id at the same time. */
  isShared: boolean;
  settings: Settings | null;
  settingsBytes: number;
  /** The client type from heartbeats; 0: no heartbeat has named one. */
  heartbeatType: number;
  /** Topics to which the client has sent transactional messages. */
  readonly transactionTopics: Set<string>;
  heardAtMs: number;
  reportedAtMs: number;
  goneTimer: Timer | null;
}

export class ClientRegistry {
  readonly senders = new RecentSenders();
  readonly #clients = new Map<string, Client>();
  readonly #clock: Clock;
  readonly #background: BackgroundCalls;
  #sweepTimer: Timer;
  #settingsBytes = 0;
  #closed = false;

  constructor(clock: Clock, background: BackgroundCalls) {
    this.#clock = clock;
    this.#background = background;
    this.#sweepTimer = clock.setTimer(CLIENT_SWEEP_MS, () => this.#sweep());
  }

  get clientCount(): number {
    return this.#clients.size;
  }

  get streamCount(): number {
    let count = 0;
    for (const { streams } of this.#clients.values()) count += streams.size;
    return count;
  }

  settingsOf(clientId: string): Settings | null {
    return this.#clients.get(clientId)?.settings ?? null;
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
   * like two threads with one list each, so it counts as shared too.
   */
  senderOf({ clientId, peer }: Caller): string {
    const client = this.#clients.get(clientId);
    if (client?.isShared !== true || client.settings === null) return clientId;
    if (UUID_SUFFIX.test(clientId)) return clientId;
    return languageOf(client.settings) === LANGUAGE.nodeJs ? `${clientId} ${peer}` : clientId;
  }

  /** Notifies only lite consumers; other clients would fail on the command. @returns whether the client is connected here */
  lostLiteTopic(clientId: string, liteTopic: string): boolean {
    const client = this.#clients.get(clientId);
    if (client === undefined || isLiteClient(client.settings) !== true) return false;
    return [...client.streams.keys()].reverse().some((stream) => stream.unsubscribeLite(liteTopic));
  }

  /** The clients that have an open stream and have sent their settings, each with its newest stream. */
  *live(): Generator<LiveClient> {
    for (const { id: clientId, streams, settings } of this.#clients.values()) {
      const stream = [...streams.keys()].at(-1);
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
    if (isTransactional) client?.transactionTopics.add(topic);
    // This package's client names no version, and announces only the topics whose transactions it answers.
    if (caller.software.version === '' || !client?.settings)
      this.senders.sent({ caller, user }, topic, this.#clock.monotonicMs());
  }

  /** Producers whose settings list the topic, or that have sent transactional messages to it. */
  *producersOf(topic: string): Generator<LiveProducer> {
    for (const { streams, settings, transactionTopics } of this.#clients.values()) {
      const [first] = streams.keys();
      if (first === undefined) continue;
      const isProven = transactionTopics.has(topic);
      const announced = settings?.publishing?.topics ?? [];
      const isAnnounced = announced.some((each) => storageName(each, first.namespace) === topic);
      if (isProven || isAnnounced) yield { streams: [...streams.keys()].reverse(), isProven };
    }
  }

  /** @throws StatusError when this node has too many clients. */
  heartbeat(clientId: string, clientType: number): void {
    const client = this.#heard(clientId);
    client.heartbeatType = clientType || client.heartbeatType;
    for (const stream of client.streams.keys()) stream.onHeartbeat();
  }

  /** @throws StatusError when this node has too many clients. */
  streamOpened(clientId: string, stream: ClientStream): void {
    const client = this.#heard(clientId);
    const nowMs = this.#clock.monotonicMs();
    for (const [{ peer, wanted }, openedAtMs] of client.streams) {
      // An old stream may be left over from a connection that broke unnoticed.
      const isAlike = nowMs - openedAtMs < CLIENTS_ALIKE_MS_MAX;
      if (peer !== stream.peer && wanted === stream.wanted && isAlike) client.isShared = true;
    }
    client.streams.set(stream, nowMs);
  }

  /** @throws StatusError when the settings of all clients would take too much memory. */
  settingsChanged(clientId: string, settings: Settings): void {
    const client = this.#clients.get(clientId);
    if (client === undefined) return;
    const addedBytes = estimatedBytesOf(settings) - client.settingsBytes;
    if (this.#settingsBytes + addedBytes > CLIENT_SETTINGS_BYTES_MAX) {
      throw new StatusError(
        CODE.tooManyRequests,
        `The settings of this broker's clients would exceed ${CLIENT_SETTINGS_BYTES_MAX} bytes. Use fewer clients, or fewer topics in each.`,
      );
    }
    this.#settingsBytes += addedBytes;
    client.settingsBytes += addedBytes;
    client.settings = settings;
  }

  streamClosed(clientId: string, stream: ClientStream): void {
    const client = this.#clients.get(clientId);
    if (client?.streams.delete(stream) !== true || this.#closed) return;
    if (client.streams.size > 0 || client.goneTimer !== null) return;
    client.goneTimer = this.#clock.setTimer(CLIENT_GONE_GRACE_MS, () => this.#gone(client));
  }

  /** The client announced its termination. Its open streams end on their own. */
  terminated(clientId: string): void {
    const client = this.#clients.get(clientId);
    if (client !== undefined) this.#forget(client);
    this.#report(clientId, 'clientGone');
  }

  /** Ends all streams with OK, without reporting the clients as gone. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#sweepTimer.cancel();
    for (const client of this.#clients.values()) {
      client.goneTimer?.cancel();
      for (const stream of client.streams.keys()) stream.end();
    }
    this.#clients.clear();
  }

  #heard(clientId: string): Client {
    const nowMs = this.#clock.monotonicMs();
    const client = this.#clients.get(clientId) ?? this.#remember(clientId);
    client.heardAtMs = nowMs;
    client.goneTimer?.cancel();
    client.goneTimer = null;
    if (nowMs - client.reportedAtMs >= CLIENT_REPORT_INTERVAL_MS_MIN) this.#reportSeen(client);
    return client;
  }

  #remember(clientId: string): Client {
    if (this.#clients.size >= CLIENT_COUNT_MAX) this.#makeRoom();
    const client: Client = {
      id: clientId,
      streams: new Map(),
      isShared: false,
      settings: null,
      settingsBytes: 0,
      heartbeatType: 0,
      transactionTopics: new Set(),
      heardAtMs: 0,
      reportedAtMs: Number.NEGATIVE_INFINITY,
      goneTimer: null,
    };
    this.#clients.set(clientId, client);
    return client;
  }

  #makeRoom(): void {
    for (const client of this.#clients.values()) {
      if (client.streams.size > 0) continue;
      this.#forget(client);
      return;
    }
    throw new StatusError(
      CODE.tooManyRequests,
      `This broker has ${CLIENT_COUNT_MAX} connected clients, which is the limit`,
    );
  }

  #gone(client: Client): void {
    this.#forget(client);
    this.#report(client.id, 'clientGone');
  }

  #forget(client: Client): void {
    client.goneTimer?.cancel();
    client.goneTimer = null;
    this.#clients.delete(client.id);
    this.#settingsBytes -= client.settingsBytes;
  }

  #reportSeen(client: Client): void {
    client.reportedAtMs = this.#clock.monotonicMs();
    this.#report(client.id, 'clientSeen');
  }

  #report(clientId: string, kind: 'clientSeen' | 'clientGone'): void {
    this.#background.submit(`client ${clientId}`, { kind, clientId });
  }

  /** An open stream counts as activity; a silent client without one is removed. */
  #sweep(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const client of this.#clients.values()) {
      const hasStream = client.streams.size > 0;
      if (hasStream && nowMs - client.reportedAtMs >= CLIENT_REPORT_INTERVAL_MS_MAX) {
        this.#reportSeen(client);
      }
      if (!hasStream && nowMs - client.heardAtMs >= CLIENT_SILENCE_MS_MAX) this.#gone(client);
    }
    this.senders.sweep(nowMs);
    this.#sweepTimer = this.#clock.setTimer(CLIENT_SWEEP_MS, () => this.#sweep());
  }
}

function estimatedBytesOf(value: unknown): number {
  if (typeof value === 'string') return value.length;
  if (typeof value !== 'object' || value === null) return 0;
  let sizeBytes = OBJECT_SIZE_BYTES;
  for (const member of Object.values(value)) sizeBytes += estimatedBytesOf(member);
  return sizeBytes;
}
