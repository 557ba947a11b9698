/** A broker that leads a group of one, on a clock that the test moves. */

import type { Term } from '../../src/base/units.ts';
import { linkFront } from '../../src/broker/cluster/front-link.ts';
import { createGateway, type Gateway } from '../../src/broker/cluster/gateway.ts';
import type {
  AccessMode,
  BrokerRequest,
  BrokerResponse,
  DeliveredMessage,
  OutgoingMessage,
  ReceiveRequest,
  RoomReport,
  SendReceipt,
} from '../../src/broker/common/broker-api.ts';
import type { BrokerGroups } from '../../src/broker/common/broker-groups.ts';
import type { OtherNodes } from '../../src/broker/common/front-requests.ts';
import { AUTO_RENEW } from '../../src/broker/common/limits/consume.ts';
import type { Meters } from '../../src/broker/common/quota-meters.ts';
import type { Expander } from '../../src/broker/common/readable-bodies.ts';
import {
  type AccessEvent,
  AccessGate,
  type AccessGateOptions,
} from '../../src/broker/front/access/access-gate.ts';
import type { People } from '../../src/broker/front/access/people.ts';
import type { Sessions } from '../../src/broker/front/sessions/sessions.ts';
import { StateCopy } from '../../src/broker/front/state-copy.ts';
import { type Broker, createBroker } from '../../src/broker/group/broker.ts';
import type { SubscriptionEvent } from '../../src/broker/group/core/consume/subscriptions.ts';
import type { CapacityRefusal } from '../../src/broker/group/core/metadata/capacity.ts';
import type { RetentionBounds } from '../../src/broker/group/messaging/retention/retention.ts';
import type { TransactionParked } from '../../src/broker/group/messaging/transactions/transaction-checker.ts';
import type { AnyMessage, MessageForm } from '../../src/protocol/requests/define-request.ts';
import { KeyRing } from '../../src/protocol/security/key-ring.ts';
import { clusterKeysOf } from '../../src/protocol/security/signature.ts';
import { ByteReader, ByteWriter, SIZED } from '../../src/protocol/wire/protobuf-bytes.ts';
import type { CommittedEntry } from '../../src/store/state/derived-state.ts';
import type { KvStore } from '../../src/store/state/kv/kv-store.ts';
import type { DedupWindowBounds } from '../../src/store/state/tables/messages/dedup-window.ts';
import { ManualClock } from '../memory/manual-clock.ts';
import { LogWatcher } from './log-watcher.ts';
import { loneFront } from './lone-front.ts';
import { loneGateway } from './lone-gateway.ts';
import { MemoryReplica } from './memory-replica.ts';
import { ownSettingsOf, type TestSettings } from './own-settings.ts';

export const GROUP = 'billing';
export const TOPIC = 'payments';

export const CLUSTER_KEYS = clusterKeysOf('0123456789abcdef0123456789abcdef');

export interface Fixture {
  readonly broker: Broker;
  readonly sessions: Sessions;
  readonly connectionMeters: Meters;
  readonly people: People;
  readonly copy: StateCopy;
  readonly link: ReturnType<typeof linkFront>;
  readonly ownGateway: Gateway;
  readonly replica: MemoryReplica;
  readonly clock: ManualClock;
  readonly access: AccessGate;
  readonly accessEvents: readonly AccessEvent[];
  /** Everything that this broker has put into the log. */
  readonly watcher: LogWatcher;
  serve<K extends BrokerResponse['kind']>(
    request: BrokerRequest,
    kind: K,
    context?: { readonly isRetry?: boolean; readonly signal?: AbortSignal },
  ): Promise<Extract<BrokerResponse, { kind: K }>>;
  send(...messages: readonly Partial<OutgoingMessage>[]): Promise<readonly SendReceipt[]>;
  receive(
    request?: Partial<ReceiveRequest>,
    context?: { readonly isRetry?: boolean; readonly signal?: AbortSignal },
  ): Promise<readonly DeliveredMessage[]>;
  ack(...handles: readonly string[]): Promise<readonly string[]>;
}

export async function openBroker(
  options: TestSettings & {
    readonly isFounder?: boolean;
    readonly storeHost?: string;
    readonly clock?: ManualClock;
    readonly groupId?: string;
    readonly clusterId?: string;
    readonly brokerGroups?: () => BrokerGroups;
    readonly joinsCatalogue?: boolean;
    readonly diskRoom?: () => RoomReport;
    readonly onSubscriptionEvent?: (event: SubscriptionEvent) => void;
    readonly onTransactionParked?: (parked: TransactionParked) => void;
    readonly windowBounds?: DedupWindowBounds;
    readonly kv?: KvStore;
    readonly entryWorkMax?: number;
    readonly inFlightCountMax?: number;
    readonly onCapacityRefusal?: (refusal: CapacityRefusal) => void;
    readonly expander?: Expander;
    readonly retentionBounds?: RetentionBounds;
    /** Left out: everybody may do everything. */
    readonly accessMode?: AccessMode;
    /** The other nodes, as its front sees them. */
    readonly frontNodes?: OtherNodes;
    readonly gate?: Partial<AccessGateOptions>;
    /** The highest by default. Below `SERVED_LEVEL_MIN` a test only stores old state, and then raises the level. */
    readonly featureLevel?: number;
    /** It was a standby that had these entries, and leads in this term. */
    readonly survives?: { readonly entries: readonly CommittedEntry[]; readonly term: Term };
    /** The entries that it starts with, as after a restore. */
    readonly log?: MemoryReplica['applied'];
  } = {},
): Promise<Fixture> {
  const replica = await MemoryReplica.open(options.windowBounds, options.kv);
  for (const entry of options.log ?? []) replica.follow(entry);
  const watcher = new LogWatcher(replica);
  replica.groupId = options.groupId ?? replica.groupId;
  replica.clusterId = options.clusterId ?? replica.clusterId;
  const { clock = new ManualClock() } = options;
  const accessEvents: AccessEvent[] = [];
  const copy = new StateCopy();
  const access = new AccessGate({
    get mode() {
      return options.accessMode ?? 'off';
    },
    state: copy,
    clock,
    keys: new KeyRing([CLUSTER_KEYS]),
    onEvent: (event) => void accessEvents.push(event),
    ...options.gate,
  });
  // The clock stands still, so a delayed refusal would never be answered.
  access.pacer.close();
  const front = loneFront(clock, access, copy, options.frontNodes);
  const broker = createBroker({
    ...options,
    ownSettings: ownSettingsOf(options),
    askFront: front.answer,
    keys: access.keys,
    replica,
    clock,
    storeHost: options.storeHost ?? '10.0.0.9:10911',
  });
  const gateway = createGateway({
    broker,
    clock,
    replica,
    transport: NO_OTHER_NODES,
    ownAddresses: { raft: 'self:1', grpc: 'self:2', http: 'self:3' },
    memberRaftAddress: () => null,
  });
  const link = linkFront(
    replica.state,
    loneGateway(gateway, { broker, clock, replica }),
    copy.take,
  );
  for (const entry of options.survives?.entries ?? []) replica.follow(entry);
  replica.lead(options.survives?.term);
  await replica.raiseLevel(options.featureLevel);
  const fixture: Fixture = {
    access,
    accessEvents,
    broker,
    sessions: front.sessions,
    people: front.people,
    connectionMeters: front.meters,
    copy,
    link,
    ownGateway: gateway,
    replica,
    clock,
    watcher,
    serve: async (request, kind, context = {}) => {
      const response = await broker.serve(request, {
        remainingMs: 60_000,
        signal: context.signal ?? new AbortController().signal,
        isRetry: context.isRetry ?? false,
      });
      if (response.kind !== kind) throw new Error(`Expected ${kind}, got ${response.kind}`);
      return response as Extract<BrokerResponse, { kind: typeof kind }>;
    },
    send: async (...messages) => {
      const request = { kind: 'send', messages: messages.map(outgoing) } as const;
      return (await fixture.serve(request, 'sent')).receipts;
    },
    receive: async (request = {}, context = {}) =>
      (await fixture.serve(receiveRequest(request), 'received', context)).messages,
    ack: async (...handles) => {
      const request = { kind: 'ack', group: GROUP, topic: TOPIC, handles } as const;
      return (await fixture.serve(request, 'acked')).outcomes;
    },
  };
  return fixture;
}

const NO_OTHER_NODES = { call: () => Promise.reject(new Error('no other node')), close: () => {} };

/** The message as the other end of a socket would read it. */
export function overWire<M extends AnyMessage>(form: MessageForm<M>, message: M): M {
  const writer = new ByteWriter('call');
  form.write(writer, form.number * 8 + SIZED, message);
  const bytes = writer.take();
  const reader = new ByteReader(bytes, 0, bytes.length, 'call');
  reader.varint();
  return form.read(reader);
}

/** The client is heard after its deliveries have expired, which uses their attempts. The leader's sweep then finds them. */
export async function timeOut({ clock, serve }: Fixture, invisibleMs: number, clientId = 'c1') {
  await clock.advanceSettling(invisibleMs);
  await serve({ kind: 'clientSeen', clientId }, 'noted');
  await clock.advanceSettling(AUTO_RENEW.scanPeriodMs);
}

/** The client lives for so long, and its node vouches for these deliveries every ten seconds. */
export async function vouchFor({ clock, serve }: Fixture, handles: readonly string[], ms: number) {
  for (let passedMs = 0; passedMs < ms; passedMs += 10_000) {
    await serve({ kind: 'clientSeen', clientId: 'c1' }, 'noted');
    await serve({ kind: 'renew', group: GROUP, topic: TOPIC, handles }, 'acked');
    await clock.advanceSettling(10_000);
  }
}

let nextMessage = 0;

export function outgoing(message: Partial<OutgoingMessage> = {}): OutgoingMessage {
  nextMessage++;
  return {
    topic: TOPIC,
    messageId: `m${nextMessage}`,
    body: new TextEncoder().encode('pay 5 to bob'),
    bodyEncoding: 'identity',
    tag: null,
    keys: [],
    userProperties: {},
    bornTimestampMs: 1_600_000_000_000,
    bornHost: '10.0.0.1:5000',
    traceContext: null,
    ...message,
  };
}

export function receiveRequest(request: Partial<ReceiveRequest> = {}): ReceiveRequest {
  return {
    kind: 'receive',
    group: GROUP,
    topic: TOPIC,
    filter: { tags: [] },
    batchSize: 16,
    invisibleMs: 30_000,
    autoRenew: false,
    waitMs: 0,
    clientId: 'c1',
    attemptId: '',
    ...request,
  };
}

export const ids = (messages: readonly { readonly messageId: string }[]): string[] =>
  messages.map(({ messageId }) => messageId).sort();
