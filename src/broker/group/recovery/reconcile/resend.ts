/**
 * Stores the messages of a log that a failover lost. A message keeps its id, born time and properties, so a later retry
 * of its producer is recognised. A delayed one keeps its due time; an undecided one is checked with its producer again.
 *
 * Invariant: each is stored once, because `resendAdvance` is in the same entry, and one request runs at a time. A message
 * that is passed on (put-back/storing-group.ts) is recorded after the answer, and the other broker group first looks for its copy.
 */

import { PhysicalOffset, type Term } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { MESSAGE_PROPERTY } from '../../../../protocol/message/message-properties.ts';
import { isHeld } from '../../../../protocol/message/message-record.ts';
import { contentsOf } from '../../../../protocol/message-contents.ts';
import {
  type LostResendRequest,
  RECONCILE_LIMITS,
  type ResendOutcome,
} from '../../../../protocol/requests/reconcile.ts';
import { incarnationOf } from '../../../../raft/incarnation.ts';
import { isPassedOn } from '../../../../store/state/features/holds/outbound.ts';
import {
  isResent,
  resentRanges,
} from '../../../../store/state/features/reconcile/resent-ranges.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import { BrokerError, type OutgoingMessage } from '../../../common/broker-api.ts';
import { BUNDLE_TOPIC, isLiteHome, quoted } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { commandRecord, type EncodedRecord } from '../../core/leader/proposer.ts';
import { groupNotFound } from '../../core/metadata/metadata.ts';
import { recallHold } from '../../messaging/holds/recall-message.ts';
import { differencesText } from '../../messaging/once/contents.ts';
import {
  needsKey,
  type Storing,
  storeNothing,
  storeUnlessTaken,
  type Taken,
} from '../../messaging/once/old-keys.ts';
import type { Claims } from '../../messaging/produce/claims.ts';
import { Attempt } from '../../messaging/produce/pending-send.ts';
import { allEnded } from '../../messaging/produce/proposed-sends.ts';
import {
  checkOldMessage,
  type OldMessage,
  type PutBack,
  sendingGroupOf,
  sentContentsOf,
} from '../../messaging/put-back/put-back.ts';
import { StoringGroups } from '../../messaging/put-back/storing-group.ts';
import { isSuperseded, withDelayOfPart } from './lost-parts.ts';
import { type LostRecord, lostRecordsOf, notLost } from './lost-records.ts';
import { copiesElsewhere, hasCopy, resentCopyOf } from './present-copy.ts';
import { everStranded } from './stranded-logs.ts';

const MAY_BE_RECALLED =
  'Its recall may be in a missing directory. Add that directory, or add --even-if-recalled.';

interface Lost extends LostRecord {
  readonly contents: OutgoingMessage;
  /** The commands that record that the message was resent. */
  readonly notes: readonly EncodedRecord[];
}

export interface ResendServices {
  readonly claims: Claims;
  readonly putBack: PutBack;
}

/** @throws BrokerError */
export function resendLost(
  context: GroupContext,
  services: ResendServices,
  request: LostResendRequest,
): Promise<readonly ResendOutcome[]> {
  // Message and hold locks all contain a blank, so this name cannot clash. It includes the origin, because two broker
  // groups may pass messages to each other.
  const lock = `resend:${request.passedBy?.[0] ?? ''}`;
  return context.locks.withLock(lock, () => new Resend(context, services, request).run());
}

class Resend {
  readonly #context: GroupContext;
  readonly #services: ResendServices;
  readonly #request: LostResendRequest;
  readonly #term: Term;
  /** Proposals that are not awaited one by one, so that they share entries. */
  readonly #open: Promise<void>[] = [];
  readonly #outcomes: ResendOutcome[] = [];
  readonly #storing: StoringGroups;
  /** The broker groups that have failed to take a message. Later ones would overtake it. */
  readonly #failures = new Map<string, BrokerError>();
  /** Whether this broker group has lost the messages. */
  readonly #isOwn: boolean;
  #hasFailed = false;

  constructor(context: GroupContext, services: ResendServices, request: LostResendRequest) {
    this.#context = context;
    this.#services = services;
    this.#request = request;
    this.#term = context.proposer.requireTerm();
    this.#storing = new StoringGroups(context);
    this.#isOwn = isOwn(request);
  }

  async run(): Promise<readonly ResendOutcome[]> {
    const all = lostOf(this.#request, this.#term, everStranded(this.#context).length > 0);
    if (!this.#request.isDryRun) this.#context.gate.requireRoom();
    const elsewhere = await copiesElsewhere(
      this.#context,
      all.filter((lost) => this.#isOwn && !this.#isResent(lost)),
    );
    try {
      for (const [at, lost] of all.entries()) {
        // Later messages would overtake the one that failed.
        if (this.#hasFailed) break;
        await this.#take(at, lost, elsewhere.get(lost)).catch((error: unknown) =>
          this.#refuse(at, error),
        );
      }
    } finally {
      await allEnded(this.#open);
    }
    return this.#outcomes;
  }

  async #take(at: number, lost: Lost, elsewhere?: 'found' | BrokerError): Promise<void> {
    const { groupId, proposer, state } = this.#context;
    const { isDryRun } = this.#request;
    const { contents, form, message } = lost;
    const end = (outcome: ResendOutcome['outcome']): void => {
      this.#outcomes[at] = { outcome, reason: '' };
    };
    const isWithdrawn = form === 'withdrawn';
    // The outcome is recorded, because retention will remove the copy, and a less complete disk may lack the withdrawal.
    const record = (outcome: ResendOutcome['outcome']): void => {
      end(outcome);
      if (!isDryRun && this.#isOwn) this.#watch(at, proposer.propose(this.#term, lost.notes));
    };
    if (this.#isOwn ? this.#isResent(lost) : isWithdrawn)
      return end(isWithdrawn ? await this.#takeBack(lost) : 'resentBefore');
    if (isWithdrawn) return record('withdrawn');
    if (elsewhere === 'found' || (await this.#hasCopy(lost))) return record('present');
    if (elsewhere !== undefined) throw elsewhere;
    if (await isSuperseded(this.#context, message)) return record('present');
    if (lost.mayBeRecalled) throw new BrokerError('forbidden', MAY_BE_RECALLED);
    const group = sendingGroupOf(message);
    if (contents.topic === BUNDLE_TOPIC) {
      if (isDryRun) return end('lacking');
      await this.#context.metadata.topicForSend(BUNDLE_TOPIC);
    } else if (group === null) this.#checkTopic(contents.topic);
    else if (state.group(group) === null) throw groupNotFound(group);
    checkOldMessage(message);
    const isDue = form === 'plain' || form === 'committed';
    const storing = await this.#storing.of(message, !isDue);
    if (storing !== groupId) return record(await this.#passOn(storing, lost));
    const result = await this.#storeClaimed(lost);
    if (result === null) return record('present');
    if ('holder' in result) {
      if (result.isEqual) return record('present');
      throw brokerError('onceKeyConflict', {
        key: quoted(result.key),
        messageId: result.holder.messageId,
        differences: differencesText(result.differences),
      });
    }
    end(isDryRun ? 'lacking' : 'resent');
    this.#watch(at, result.stored);
  }

  /**
   * Stores under the claim of the message, because the producer's own retry may arrive at the same time.
   * @returns null if the retry was stored first
   */
  async #storeClaimed(lost: Lost): Promise<Storing | Taken | null> {
    const { message } = lost;
    const sender = message.properties.get(MESSAGE_PROPERTY.sender) ?? null;
    const release = await this.#services.claims.take(
      new Attempt({ message: contentsOf(message), sender }),
    );
    const storing = this.#hasCopy(lost).then((isPresent) => (isPresent ? null : this.#store(lost)));
    // The caller handles both rejections.
    storing.then((result) => result && 'stored' in result && result.stored).then(release, release);
    return storing;
  }

  #store(lost: Lost): Promise<Storing | Taken> {
    const { putBack } = this.#services;
    const old = { term: this.#term, notes: lost.notes, keepsOrder: false, ...this.#holdOf(lost) };
    return storeUnlessTaken(this.#context, putBack.keys, {
      message: lost.message,
      replacesPurged: false,
      store: this.#request.isDryRun
        ? storeNothing
        : (message) => putBack.begin({ ...old, message }),
    });
  }

  #holdOf({ dueMs, form }: Lost): Pick<OldMessage, 'hold'> {
    const { time, transactions } = this.#context;
    if (form === 'plain') return {};
    if (form === 'committed') return { hold: 'released' };
    if (form === 'delayed') return { hold: { kind: HOLD_KIND.delivery, dueMs } };
    return {
      hold: { kind: HOLD_KIND.transaction, dueMs: time.nowMs() + transactions.firstCheckMs },
    };
  }

  #hasCopy(lost: Lost): Promise<boolean> {
    const { forkOffset, lostGroup } = this.#request;
    return hasCopy(this.#context, lost, this.#isOwn && lostGroup === undefined ? forkOffset : 0);
  }

  /** @throws BrokerError */
  async #passOn(brokerGroup: string, lost: Lost): Promise<ResendOutcome['outcome']> {
    const { brokerGroups, groupId } = this.#context;
    const known = this.#failures.get(brokerGroup);
    if (known !== undefined) throw known;
    const passedBy = [...(this.#request.passedBy ?? []), groupId];
    // This broker group's offsets mean nothing there.
    const anywhere = { forkOffset: PhysicalOffset(0), allowsNewTopics: true };
    const request = { ...this.#request, ...anywhere, messages: [lost], passedBy };
    try {
      if (passedBy.includes(brokerGroup)) throw new BrokerError('busy', 'The topic is changing.');
      const { outcomes } = await brokerGroups().ask(brokerGroup, request, RECONCILE_LIMITS.callMs);
      const { outcome, reason } = outcomes[0]!; // one for each message
      if (outcome !== 'refused') return outcome;
      throw new BrokerError('forbidden', reason);
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      const why = `Broker group ${brokerGroup} failed to store it: ${error.message}`;
      const failure = new BrokerError('forbidden', why);
      if (error.code !== 'forbidden') this.#failures.set(brokerGroup, failure);
      throw failure;
    }
  }

  #isResent({ message }: Lost): boolean {
    const ranges = this.#context.state.rows(resentRanges);
    return isResent(ranges, this.#request.lostTerm, message.physicalOffset);
  }

  /**
   * Withdraws a message resent from a disk that lacked its recall. An undecided transaction needs nothing: its producer is asked.
   */
  async #takeBack(lost: Lost): Promise<ResendOutcome['outcome']> {
    const { groupId, state } = this.#context;
    const { holds } = state;
    const { isDryRun } = this.#request;
    const { messageId, topic } = lost.contents;
    const copy = await resentCopyOf(this.#context, lost, this.#request);
    const heir = state.listedGroup(groupId)?.heir;
    const storing = needsKey(state, lost.message)
      ? await this.#storing.of(lost.message, true)
      : heir || groupId;
    if (copy === undefined) return storing === groupId ? 'withdrawn' : this.#passOn(storing, lost);
    const holdId = isHeld(copy) ? holds.nameOf(topic, copy.physicalOffset) : null;
    const hold = holdId === null ? null : holds.get(topic, holdId);
    if (!isHeld(copy) || hold?.holdKind === HOLD_KIND.outbound || isPassedOn(hold?.outcome))
      return 'resentBefore';
    if (hold?.holdKind !== HOLD_KIND.delivery) return 'withdrawn';
    if (isDryRun) return 'resentBefore';
    await recallHold(this.#context, { topic, holdId: hold.holdId, messageId }, false);
    return 'withdrawn';
  }

  #watch(at: number, proposal: Promise<unknown>): void {
    const watched = proposal.then(
      () => undefined,
      (error: unknown) => this.#refuse(at, error),
    );
    // `run` awaits the promise later, and throws the error.
    watched.catch(() => {
      this.#hasFailed = true;
    });
    this.#open.push(watched);
  }

  /** @throws the error if the whole request should be repeated */
  #refuse(at: number, error: unknown): void {
    if (!(error instanceof BrokerError)) throw error;
    if (error.code === 'busy' && error.reason?.code !== 'onceUndecided') throw error;
    this.#outcomes[at] = { outcome: 'refused', reason: error.message };
  }

  /** @throws BrokerError */
  #checkTopic(topic: string): void {
    const { state } = this.#context;
    const { allowsNewTopics, forkOffset } = this.#request;
    const found = state.tables.topics.get(topic);
    if (found === null) {
      throw new BrokerError('topicNotFound', `Topic "${topic}" does not exist. Create it first.`);
    }
    if (found.createdOffset >= forkOffset && !allowsNewTopics) {
      throw new BrokerError(
        'forbidden',
        `Topic "${topic}" was created after the site failover, and may not be the one that had the message. If it is, add --into-new-topics.`,
      );
    }
  }
}

function isOwn({ passedBy = [] }: LostResendRequest): boolean {
  return passedBy.length === 0;
}

/** @throws BrokerError badRequest */
function lostOf(request: LostResendRequest, term: Term, hasStranded: boolean): readonly Lost[] {
  const { lostTerm, messages, passedBy: [lostBy] = [] } = request;
  const isOfFailover = isOwn(request) && request.lostGroup === undefined && !hasStranded;
  if (isOfFailover && incarnationOf(lostTerm) >= incarnationOf(term)) {
    throw notLost(`the broker group has not failed over since term ${lostTerm}`);
  }
  return lostRecordsOf(messages)
    .map(withDelayOfPart)
    .map((each) => {
      const { coveredFrom: from, form, message } = each;
      const contents = sentContentsOf(message);
      if (isLiteHome(message.topic) && (contents.liteTopic === undefined || form !== 'plain')) {
        throw notLost('one is among lite topics, but is not a lite message');
      }
      const note = commandRecord({
        kind: 'resendAdvance',
        lostTerm,
        from,
        to: message.physicalOffset,
        ...(lostBy !== undefined && { lostBy }),
      });
      return { ...each, contents, notes: [note] };
    });
}
