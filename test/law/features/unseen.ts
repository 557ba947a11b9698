/** Deliveries that no application saw: the neighbours of a message that kills its consumer, and answers that never arrive. */

import { AUTO_RENEW } from '../../../src/broker/common/limits/consume.ts';
import { deliveryKeyOf, isGivenBack } from '../../../src/broker/common/receipt-handle.ts';
import { deliveryOf, handleFor } from '../../../src/broker/group/core/messages/in-flight.ts';
import type { ReceiveRequest } from '../../../src/protocol/requests/consume.ts';
import { deliveriesIn } from '../../../src/protocol/requests/consume.ts';
import { recordsOf } from '../../../src/store/state/features/records.ts';
import type { HeldMessage } from '../../../src/store/state/tables/values.ts';
import type { MemoryReplica } from '../../broker/memory-replica.ts';
import type { Program } from '../clients/program.ts';
import { isAt } from '../model/copies.ts';
import { type Delivery, type Send, SKEW_MS_MAX } from '../model/facts.ts';
import type { BrokerGroup } from '../world/broker-group.ts';
import type { Feature, Stage } from './feature.ts';

/** How long a fault waits for a delivery that it can hit. */
const AIM_MS = 20_000;

/** The next message that a member meets kills every member that meets it, for good. Each is started again. */
const LETHAL_MESSAGES: Feature = {
  name: 'lethal messages',
  perMinute: 1,
  marks: ['neighbours of a lethal message'],
  act: async (stage) => {
    const groups = stage.groups.filter(({ kills, reader }) => reader.acknowledgesEach && !kills);
    if (groups.length === 0) return false;
    let lethal: Send | null = null;
    stage.random.pick(groups).kills = (delivery, program) => {
      if (!stage.isCalm) lethal ??= delivery.send;
      if (delivery.send !== lethal) return false;
      stage.ledger.tell(lethal, `${delivery.reader.name} (${program.host}) dies of it`);
      spareNeighbours(stage, delivery, program);
      return true;
    };
    await stage.meanwhile(AIM_MS);
    return lethal !== null;
  },
};

function spareNeighbours(stage: Stage, killer: Delivery, program: Program): void {
  const { clientId, givingUp } = program;
  const { cluster, ledger, timeline } = stage;
  for (const { log, name } of cluster.groups.map(({ options }) => options)) {
    const isOf = (
      { place, send }: Pick<Delivery, 'place' | 'send'>,
      { inFlight, queueId, topic }: HeldMessage,
    ) =>
      name === place?.brokerGroup &&
      topic.includes(send.topic) &&
      queueId === place.queueId &&
      log.state.shownQueue(topic, queueId).shown(inFlight.queueOffset) === place.queueOffset;
    const held = log.state.deliveriesTo(clientId);
    // The state has only the time of the first delivery, which may have gone to another process.
    const sinceMs = (message: HeldMessage) => {
      const handOuts = ledger.sends
        .flatMap((send) => send.copies.filter((place) => isOf({ place, send }, message)))
        .flatMap((copy) => copy.handOuts.filter(({ group }) => group === killer.reader.group));
      const wallTimes = handOuts.map(({ atMs }) => atMs + timeline.wallMs() - ledger.nowMs());
      return Math.max(message.inFlight.firstDeliveredAtMs, ...wallTimes);
    };
    const killed = held.some((each) => isOf(killer, each)) ? null : 'seemedAlone';
    for (const each of held) {
      const { deliveryId, invisibleUntilMs } = each.inFlight;
      // Otherwise the application has given it back, or has let it time out by the leader's clock.
      const isOpen = !isGivenBack(deliveryId) && invisibleUntilMs > timeline.wallMs() + SKEW_MS_MAX;
      const hasFailed = [killer, ...givingUp].some((delivery) => isOf(delivery, each));
      const excuse = killed ?? (wasAloneAtCut(program, each, held, sinceMs) ? 'seemedAlone' : null);
      if (!isOpen || hasFailed || !ledger.judges('a neighbour is spared', excuse)) continue;
      stage.saw('neighbours of a lethal message');
      onDeath(log, deliveryKeyOf(each.inFlight), () => {
        const what = `${each.topic} ${each.queueId} at ${each.inFlight.queueOffset} in ${name} died with ${clientId}`;
        ledger.violate('neighbour', what, killer.send, killer.reader);
      });
    }
  }
}

function wasAloneAtCut(
  program: Program,
  one: HeldMessage,
  held: readonly HeldMessage[],
  sinceMs: (message: HeldMessage) => number,
): boolean {
  return program.cutsAtMs.some(
    (cutMs) =>
      sinceMs(one) <= cutMs + SKEW_MS_MAX &&
      held.every((other) => other === one || sinceMs(other) >= cutMs - SKEW_MS_MAX),
  );
}

function onDeath(log: MemoryReplica, deliveryKey: string, tell: () => void): void {
  log.onApplied((entry) => {
    for (const record of entry.type === 'data' ? recordsOf(entry.payload) : []) {
      if (record.kind !== 'command' || record.command.kind !== 'acknowledge') continue;
      const { deliveries, isDead } = record.command;
      if (isDead && deliveries.some((each) => deliveryKeyOf(each) === deliveryKey)) tell();
    }
  });
}

/** A follower loses the leader's answer to a push poll. The consumer lives on, and never repeats that poll. */
const ANSWERS_LOST_AT_FOLLOWERS: Feature = {
  name: 'answers lost at followers',
  perMinute: 1.5,
  act: async (stage) => {
    const { cluster, programs } = stage;
    const brokers = cluster.pick();
    const nodes = [...brokers.nodes.values()];
    let isHit = false;
    const loses: (typeof nodes)[number]['loses'] = ({ request }, reply) => {
      if (isHit || stage.isCalm || request.kind !== 'receive' || !request.autoRenew) return false;
      const answer = reply.kind === 'answer' ? reply.response : null;
      const handle = answer?.kind === 'received' ? deliveriesIn(answer)[0]?.handle : undefined;
      const program = [...programs].find(({ clientId }) => clientId === request.clientId);
      if (handle === undefined || program === undefined) return false;
      isHit = true;
      stage.ledger.tell(null, `a follower loses an answer to ${program.host}`);
      program.abandoned.add(request.attemptId);
      stage.linger(() => expectNoRenewal(stage, brokers, { request, handle }));
      return true;
    };
    for (const node of nodes) node.loses = loses;
    await stage.meanwhile(AIM_MS);
    for (const node of nodes) if (node.loses === loses) node.loses = () => false;
    return isHit;
  },
};

async function expectNoRenewal(
  stage: Stage,
  { onPollEnd, options }: BrokerGroup,
  { request, handle }: { request: ReceiveRequest; handle: string },
): Promise<void> {
  const { ledger, timeline } = stage;
  const [{ state }, brokerGroup] = [options.log, options.name];
  const lostMs = ledger.nowMs();
  const name = handleFor(state, request, handle);
  const deadlineMs = () => {
    const inFlight = name === null ? 'gone' : deliveryOf(state, name);
    return typeof inFlight === 'string' ? 0 : inFlight.invisibleUntilMs;
  };
  // The follower's repeat of the poll gets a new deadline, and its answer can be lost too, anywhere on its way.
  let polledUntilMs = deadlineMs();
  const noteRepeat = (attemptId: string) => {
    if (attemptId === request.attemptId) polledUntilMs = deadlineMs();
  };
  onPollEnd.add(noteRepeat);
  await timeline.sleep(AUTO_RENEW.invisibleMs);
  onPollEnd.delete(noteRepeat);
  ledger.judges('a lost answer is not renewed', null);
  if (name === null || deadlineMs() <= polledUntilMs) return;
  // The follower repeats a poll that has timed out, so the same delivery can still arrive.
  const { deliveryId, group, queueId, topic } = name;
  const queueOffset = state.shownQueue(topic, queueId).shown(name.queueOffset);
  const hasArrived = ledger.readers
    .filter((reader) => reader.group === group)
    .flatMap((reader) => ledger.sends.flatMap((send) => ledger.accountOf(reader, send).deliveries))
    .filter(({ receivedMs, send }) => receivedMs >= lostMs && topic.includes(send.topic))
    .some(({ place }) => isAt(place, { brokerGroup, queueId, queueOffset }));
  if (hasArrived) stage.saw('lost answers that a follower repeated');
  else ledger.violate('unheld', `${request.clientId} never got ${deliveryId}`, null, null);
}

export const UNSEEN: readonly Feature[] = [LETHAL_MESSAGES, ANSWERS_LOST_AT_FOLLOWERS];
