/**
 * Telemetry: the stream that a client keeps open to every node it uses. It carries settings and shows that the client is
 * alive. It is the only RPC that may end with a gRPC error: clients wait here for their settings, some without a timeout.
 *
 * Commands are handled one at a time and reading pauses meanwhile, so a client cannot queue work.
 */

import { assert } from '../../../base/assert.ts';
import type { Holder } from '../../../base/shares.ts';
import type { Timer } from '../../../io/clock.ts';
import { ENCODING, FILTER_TYPE, LANGUAGE } from '../../../protocol/grpc-v2/enums.ts';
import type { Settings, Status, TelemetryCommand } from '../../../protocol/grpc-v2/types.ts';
import { consumes, type Needs, onGroup, onTopic } from '../../../protocol/security/access.ts';
import { type DuplexCall, GRPC_STATUS } from '../../../rpc/http2/service.ts';
import { checkGroupName } from '../../common/names.ts';
import { parseSqlFilter } from '../../common/parse-sql-filter.ts';
import type { Principal } from '../access/access-gate.ts';
import { holderOf } from '../access/holder.ts';
import { type Caller, callerOf } from './caller.ts';
import type { ClientStream, OrphanedTransaction } from './clients/client-registry.ts';
import {
  answerSettings,
  DEFAULT_GROUP_TRAITS,
  type GroupTraits,
  isLiteClient,
  languageOf,
} from './clients/settings.ts';
import { principalOf } from './credentials.ts';
import type { Environment } from './environment.ts';
import { SETTINGS_REPEAT_MS } from './limits.ts';
import { expandsItself, isTooLargeFor } from './read-limit.ts';
import { storageName } from './resource-names.ts';
import { CODE, codeOf, isRequestFault, OK, statusOf } from './status-codes.ts';

export interface TelemetryReply {
  readonly status: Status;
  readonly settings?: Settings;
  readonly recoverOrphanedTransactionCommand?: OrphanedTransaction;
  readonly notifyUnsubscribeLiteCommand?: { readonly liteTopic: string };
}

export type TelemetryCall = DuplexCall<TelemetryCommand, TelemetryReply>;

export function telemetry(environment: Environment): (call: TelemetryCall) => void {
  return (call) => {
    const refuse = (error: unknown): void => {
      const refusal = statusOf(error);
      if (refusal === null) throw error;
      environment.counters.countRejection(refusal.code);
      call.write({ status: refusal });
      call.end();
    };
    try {
      const { access, clients, inFlight } = environment;
      const caller = callerOf(call);
      const open = (principal: Principal): void => {
        if (call.cancelled) return;
        const stream = new TelemetryStream(environment, call, caller, principal);
        clients.streamOpened(caller.clientId, stream);
        stream.start();
      };
      const principal = access.authorize(principalOf(access, call), 'anyUser', TELEMETRY, 'route');
      if (!(principal instanceof Promise)) return open(principal);
      inFlight.track(principal.then(open).catch(refuse));
    } catch (error) {
      refuse(error);
    }
  };
}

const TELEMETRY = { kind: 'Telemetry' };

/** Producers need a permission on their topics, because transaction checks show them messages. */
function needsOf({ subscription, publishing }: Settings, { namespace }: Caller): Needs {
  const group = subscription?.group ?? null;
  const topics = publishing?.topics ?? [];
  return [
    ...(group === null ? [] : [onGroup(storageName(group, namespace), 'sub')]),
    ...topics.map((topic) => onTopic(storageName(topic, namespace), 'pub')),
  ];
}

/** Keeps a consumer with an invalid SQL filter from starting. @throws BrokerError that names the fault */
function checkFilters({ subscription }: Settings): void {
  for (const { expression } of subscription?.subscriptions ?? []) {
    if (expression?.type === FILTER_TYPE.sql) parseSqlFilter(expression.expression);
  }
}

/** Invariant: no command is sent before the first settings (`#lastReply`), or after the stream has closed. */
class TelemetryStream implements ClientStream {
  readonly holder: Holder;
  readonly #environment: Environment;
  readonly #call: TelemetryCall;
  readonly #caller: Caller;
  #principal: Principal;
  #unwatch = (): void => {};
  #toldBodySizeMax = 0;
  #closed = false;
  #lastReply: TelemetryReply | null = null;
  #answered: { readonly settings: Settings; readonly traits: GroupTraits } | null = null;
  #repeatTimer: Timer | null = null;
  #repeatOnHeartbeat = false;

  constructor(environment: Environment, call: TelemetryCall, caller: Caller, principal: Principal) {
    this.#environment = environment;
    this.#call = call;
    this.#caller = caller;
    this.#principal = principal;
    this.holder = holderOf(principal, caller.peer);
  }

  start(): void {
    this.#unwatch = this.#watch();
    this.#call.onCancel = () => this.#release();
    this.#readNext();
  }

  get peer(): string {
    return this.#caller.peer;
  }

  get user(): string | undefined {
    return this.#principal.kind === 'user' ? this.#principal.name : undefined;
  }

  get wanted(): string {
    return this.#call.metadata.get(':authority')[0] ?? '';
  }

  get version(): string {
    return this.#caller.software.version;
  }

  get namespace(): string {
    return this.#caller.namespace;
  }

  /** Checks the permission again: it may have been revoked, and another user's stream may have the same client id. */
  askAbout(topic: string, transaction: OrphanedTransaction): boolean {
    const { access } = this.#environment;
    if (!access.allows(this.#principal, [onTopic(topic, 'pub')], TELEMETRY)) return false;
    const { clientId, software } = this.#caller;
    const { body, systemProperties } = transaction.message;
    // The producer's checker would decide on compressed bytes. Another producer may be able to read the body.
    if (systemProperties?.bodyEncoding === ENCODING.gzip && !expandsItself(software, body))
      return false;
    if (isTooLargeFor(software, transaction.message)) {
      const fields = { event: 'grpc.check_too_large', topic, clientId };
      this.#environment.logger.warn(
        fields,
        'The producer cannot read the check of a transaction, which will be parked',
      );
      // Count it as an unanswered check. Sending it would break the stream, and lose the other checks.
      return true;
    }
    return this.#tell({ status: OK, recoverOrphanedTransactionCommand: transaction });
  }

  unsubscribeLite(liteTopic: string): boolean {
    return this.#tell({ status: OK, notifyUnsubscribeLiteCommand: { liteTopic } });
  }

  #tell(reply: TelemetryReply): boolean {
    // The client is not reading, or has not received its settings, which must come first.
    if (this.#closed || this.#lastReply === null || this.#call.isBackedUp) return false;
    this.#call.write(reply);
    return true;
  }

  onHeartbeat(): void {
    const isChanged = this.#renewReply();
    if (!this.#repeatOnHeartbeat && !isChanged) return;
    this.#repeatOnHeartbeat = false;
    this.#repeat();
  }

  end(): void {
    if (this.#closed) return;
    this.#release();
    this.#call.end();
  }

  #readNext(): void {
    if (this.#closed) return;
    this.#call.read((command) => {
      if (command === null) return this.end();
      const handled = this.#handle(command);
      this.#environment.inFlight.track(handled.then(() => this.#readNext()));
    });
  }

  #release(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#repeatTimer?.cancel();
    this.#unwatch();
    this.#environment.clients.streamClosed(this.#caller.clientId, this);
  }

  /** The stream ends when its user, or the secret that opened it, is no longer valid. Clients then open another. */
  #watch(): () => void {
    return this.#environment.access.watch(this.#principal, 'anyUser', ({ code, message }) =>
      this.#refuse({ code: codeOf(code), message }),
    );
  }

  #identify(principal: Principal): void {
    this.#principal = principal;
    this.#unwatch();
    if (!this.#closed) this.#unwatch = this.#watch();
  }

  /** Only settings arrive here: producers answer a transaction check with a separate call. */
  async #handle({ settings }: TelemetryCommand): Promise<void> {
    if (settings === null) return;
    try {
      const needs = needsOf(settings, this.#caller);
      const principal = this.#environment.access.authorize(
        this.#principal,
        needs,
        TELEMETRY,
        'route',
      );
      if (principal instanceof Promise) this.#identify(await principal);
      if (this.#closed) return;
      checkFilters(settings);
      const traits = this.#traitsFor(settings);
      const answer = answerSettings(settings, traits, this.#takeBodySizeMax());
      if (answer === null) {
        this.#refuse({
          code: CODE.badRequest,
          message: 'The settings are neither those of a producer nor those of a consumer',
        });
        return;
      }
      this.#environment.clients.settingsChanged(this.#caller.clientId, this, settings);
      this.#announce(settings);
      this.#answered = { settings, traits };
      this.#reply(settings, { status: OK, settings: answer });
    } catch (error) {
      const refusal = statusOf(error);
      if (refusal === null) throw error;
      this.#refuse(refusal);
    }
  }

  /** Starts the consumer group's lag in its topics, even if this consumer never polls. */
  #announce(settings: Settings): void {
    const { access, background } = this.#environment;
    const { namespace } = this.#caller;
    const { group: resource = null, subscriptions = [] } = settings.subscription ?? {};
    if (resource === null || isLiteClient(settings) === true) return;
    const group = storageName(resource, namespace);
    const mayConsume = (topic: string): boolean =>
      access.mode !== 'enforce' ||
      access.objectionTo(this.#principal, consumes({ group, topic })) === null;
    const topics = subscriptions
      .map(({ topic }) => storageName(topic, namespace))
      .filter(mayConsume);
    if (topics.length === 0) return;
    background.submit(this.holder, `subscriptions ${group} ${topics.join(' ')}`, {
      kind: 'subscribe',
      group,
      topics,
    });
  }

  #reply(settings: Settings, reply: TelemetryReply): void {
    if (this.#closed) return;
    const isFirst = this.#lastReply === null;
    this.#lastReply = reply;
    this.#call.write(reply);
    if (isFirst && !this.#closed && languageOf(settings) === LANGUAGE.nodeJs) {
      this.#repeatOnHeartbeat = true;
      this.#repeatTimer = this.#environment.clock.setTimer(SETTINGS_REPEAT_MS, () =>
        this.#repeat(),
      );
    }
  }

  #takeBodySizeMax(): number {
    this.#toldBodySizeMax = this.#environment.gateway.local.settings()['body-size-bytes-max'];
    return this.#toldBodySizeMax;
  }

  /** Renews the reply after a change of the consumer group or the body size limit. @returns whether either had changed */
  #renewReply(): boolean {
    if (this.#answered === null) return false;
    const { settings, traits: before } = this.#answered;
    const traits = this.#traitsFor(settings);
    const [toldBytes, sizeBytesMax] = [this.#toldBodySizeMax, this.#takeBodySizeMax()];
    if (isSame(traits, before) && toldBytes === sizeBytesMax) return false;
    const answer = answerSettings(settings, traits, sizeBytesMax);
    assert(answer !== null, 'settings that were answered have an answer');
    this.#answered = { settings, traits };
    this.#lastReply = { status: OK, settings: answer };
    return true;
  }

  #repeat(): void {
    if (this.#closed || this.#lastReply === null) return;
    // A client that does not read gets no repetition.
    if (!this.#call.isBackedUp) this.#call.write(this.#lastReply);
  }

  /** Refuses in both ways: Node reads the status, Java and Go the end of the stream. */
  #refuse(refusal: Status): void {
    if (this.#closed) return;
    this.#environment.counters.countRejection(refusal.code);
    this.#release();
    this.#call.write({ status: refusal });
    const code = isRequestFault(refusal) ? GRPC_STATUS.invalidArgument : GRPC_STATUS.internal;
    this.#call.end(code, refusal.message);
  }

  /** Reads the traits locally, so that settings never wait for an election. A later change is sent at the next heartbeat. */
  #traitsFor({ subscription }: Settings): GroupTraits {
    const resource = subscription?.group ?? null;
    if (resource === null) return DEFAULT_GROUP_TRAITS;
    const group = storageName(resource, this.#caller.namespace);
    checkGroupName(group);
    return this.#environment.gateway.local.group(group) ?? DEFAULT_GROUP_TRAITS;
  }
}

/** Compares everything that a consumer is told about its group. */
function isSame(a: GroupTraits, b: GroupTraits): boolean {
  const told = ({ maxAttempts, fifo, retry }: GroupTraits) =>
    `${maxAttempts} ${fifo} ${retry?.firstMs} ${retry?.lastMs} ${retry?.delaysMs}`;
  return told(a) === told(b);
}
