/** Questions whose answer may fail or be late, but must not say "not there" of what is there. */
import { decodeMessageRecords } from '../../../src/protocol/message/message-record.ts';
import { REQUEST_CODE as REQUEST } from '../../../src/protocol/remoting/codes.ts';
import { ClassicWire } from '../clients/classic-wire.ts';
import { APPLICATION, Program } from '../clients/program.ts';
import { keptCopiesOf, wasRemovedSince } from '../model/copies.ts';
import { KEYED_TOPIC } from '../model/once.ts';
import type { Feature, Stage } from './feature.ts';

/** A node that has started reaches its peers and knows the other broker groups by then. */
const RECOVERED_MS = 10_000;
/** The requester and the replier. */
const REPLY_HOSTS = ['10.9.0.1', '10.9.0.2'];

export const POLL_UPS: Feature = {
  name: 'look-ups',
  perMinute: 3,
  act: async ({ cluster, ledger, operator, random }) => {
    // A message that is sent on keeps the id that its first producer gave it.
    const overGrpc = new Set(
      ledger.sends.flatMap(({ port, token }) => (port === 'grpc' ? token : [])),
    );
    const inBundles = new Set(ledger.sends.flatMap(({ bundle, token }) => (bundle ? token : [])));
    // The id of a keyed message or a part does not follow from its token.
    const stored = ledger.sends.filter(
      ({ okMs, token, topic }) =>
        okMs !== null && !overGrpc.has(token) && topic !== KEYED_TOPIC && !inBundles.has(token),
    );
    if (stored.length === 0) return false;
    const send = random.pick(stored);
    const copies = keptCopiesOf(send);
    const query = { topic: send.topic, key: `ID${send.token}`, countMax: 64, fromMs: 0 };
    const request = { kind: 'findByKey', ...query, toMs: Number.MAX_SAFE_INTEGER } as const;
    const askedMs = ledger.nowMs();
    const [answered, bornMs] = [new Set<string>(), new Set<number>()];
    for (const brokerGroup of cluster.names) {
      const answer = await operator.ask(request, brokerGroup);
      if (answer === null) continue;
      answered.add(brokerGroup);
      for (const record of decodeMessageRecords(answer.records)) bornMs.add(record.bornTimestampMs);
    }
    const standing = copies.filter((copy) => {
      const isGone = wasRemovedSince(copy, askedMs) || ledger.leavingOf(send, copy) !== undefined;
      const excuse = answered.has(copy.brokerGroup) ? null : 'lookUpFailed';
      return ledger.judges('a look-up finds what is stored', isGone ? 'goneBeforeLookUp' : excuse);
    });
    for (const copy of standing) {
      if (!bornMs.has(copy.bornMs))
        ledger.violate('notFound', `${send.name} is in ${copy.brokerGroup}`, send, null);
    }
    return standing.length > 0;
  },
};

function isCalmSince({ ledger }: Stage, fromMs: number): boolean {
  const troubles = [
    ...ledger.faults.filter(({ host }) => host === null || REPLY_HOSTS.includes(host)),
    ...ledger.laggings,
  ];
  return troubles.every(({ untilMs }) => untilMs < fromMs);
}

/** The requester is connected to one node of the first broker group, and its reply is sent to any node that serves. */
export const REPLIES: Feature = {
  name: 'replies',
  perMinute: 2,
  act: async (stage) => {
    const { cluster, ledger, random, timeline } = stage;
    const asked = cluster.pick();
    // No route names a broker group that has only just started, and it serves nobody yet.
    if (asked.options.log.state.topicCount() === 0) return false;
    const [at, to] = [cluster.groups[0]!, asked].map(({ nodes }) =>
      nodes.size === 0 ? null : random.pick([...nodes.keys()]),
    );
    const [requester, replier] = REPLY_HOSTS.map(
      (host) =>
        new ClassicWire(new Program(stage, host, APPLICATION, String(random.below(2 ** 30)))),
    ) as [ClassicWire, ClassicWire];
    const { clientId } = requester.program;
    let hasArrived = false;
    requester.handlers.set(REQUEST.pushReply, () => {
      hasArrived = true;
    });
    const fromMs = ledger.nowMs() - RECOVERED_MS;
    const body = {
      clientID: clientId,
      consumerDataSet: [],
      producerDataSet: [{ groupName: 'asks' }],
    };
    await requester.ask(REQUEST.heartbeat, {}, { body, to: at ?? null });
    const i = `REPLY_TO_CLIENT\x01${clientId}\x02`;
    const fields = { a: 'answers', b: 'law_REPLY_TOPIC', e: 0, f: 0, g: timeline.wallMs(), i };
    const answer = await replier.ask(REQUEST.sendReplyV2, fields, { to: to ?? null });
    await timeline.sleep(1_000);
    for (const { program } of [requester, replier]) program.kill();
    const excuse = hasArrived || isCalmSince(stage, fromMs) ? null : 'faultOnItsWay';
    if (!ledger.judges('a reply finds its requester', excuse)) return false;
    const what = `${clientId} waits at ${at}, and ${to} answered its reply with ${answer?.remark ?? answer?.code}`;
    if (!hasArrived) ledger.violate('notFound', what, null, null);
    return hasArrived;
  },
};
