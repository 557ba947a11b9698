/** `mq-raft import --verify`: the verdict, and the report. */
import { nameOf } from '../../client/rocketmq/queue-messages.ts';
import type { SourceCluster } from '../../client/rocketmq/source-cluster.ts';
import { CliError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import { openStoredQueues } from '../invocation/stored-queues.ts';
import { jsonLine } from '../output/json.ts';
import { labelled } from '../output/log-words.ts';
import {
  cell,
  leftColumns,
  plural,
  printable,
  rightColumns,
  tableLines,
  timeText,
} from '../output/text.ts';
import { type Beginning, planImport } from './plan.ts';
import { blockerError, doubtFindings } from './readiness.ts';
import {
  type PositionReport,
  type Verification,
  Verifier,
  type VerifierOptions,
} from './verifier.ts';
import type { Fault, QueueReport, Uncompared } from './verify-queue.ts';

/** Enough of a digest to compare two by eye; JSON has all of it. */
const DIGEST_CHARACTERS = 12;
const LABEL_WIDTH = 9;

/**
 * different: something is missing or wrong. incomplete: something is still to come, or cannot be read. partlyCompared:
 * all that both sides have is equal. equal: they have everything.
 */
export type Verdict = 'different' | 'incomplete' | 'partlyCompared' | 'equal';

/** The selection that was given to the import. */
interface Choice {
  readonly topic: readonly string[];
  readonly withoutTopic: readonly string[];
  readonly from: Beginning;
}

export async function verifyImport(
  invocation: Invocation,
  source: SourceCluster,
  addresses: string,
  choice: Choice,
): Promise<CliExit> {
  const { environment, output, print, signal } = invocation;
  const { clock, stderr } = environment;
  const here = await openStoredQueues(invocation);
  const planOf: VerifierOptions['planOf'] = (brokers) => {
    const plan = planImport(brokers, source.clusterNames, {
      only: choice.topic,
      without: choice.withoutTopic,
      beginning: choice.from,
    });
    const [doubt] = doubtFindings(plan);
    if (doubt !== undefined) throw blockerError(doubt);
    const unknown = choice.topic.filter((name) => plan.topics.every(({ topic }) => topic !== name));
    if (unknown.length === 0 && plan.topics.length > 0) return plan;
    const what = `RocketMQ has no topic ${unknown.join(', ') || 'to compare'}`;
    throw new CliError({ exit: CLI_EXIT.notFound, what, why: null, todo: null });
  };
  const verifier = new Verifier({ source, here, planOf, clock, signal });
  const progress = new Progress(
    stderr,
    clock,
    () => `${plural(verifier.readCount, 'message')} read`,
  );
  const result = await verifier.verify().finally(() => progress.stop());
  const verdict = verdictOf(result);
  if (output === 'json') print(jsonLine(jsonOf(result, addresses)));
  else print(`${linesOf(invocation, result, addresses).join('\n')}\n`);
  return verdict === 'different' || verdict === 'incomplete' ? CLI_EXIT.unhealthy : CLI_EXIT.ok;
}

function total({ queues }: Verification, countOf: (queue: QueueReport) => number): number {
  return queues.reduce((sum, queue) => sum + countOf(queue), 0);
}

const faultCount = (result: Verification, fault: Fault): number =>
  total(result, ({ faults }) => faults[fault]);

const isWrong = ({ standing }: PositionReport): boolean =>
  standing === 'absent' || standing === 'skips' || standing === 'foreign';

function verdictOf(result: Verification): Verdict {
  const wrong: readonly Fault[] = ['missing', 'changed', 'surplus'];
  if (wrong.some((fault) => faultCount(result, fault) > 0)) return 'different';
  if (faultCount(result, 'toCome') > 0) return 'incomplete';
  if (result.positions.some(isWrong)) return 'different';
  if (result.unseen.some(({ isBrokerAbsent }) => isBrokerAbsent)) return 'incomplete';
  return gapsOf(result).length > 0 ? 'partlyCompared' : 'equal';
}

/** Describes the parts that the verification could not compare. */
function gapsOf(result: Verification): readonly string[] {
  const counted = (name: keyof Uncompared, what: string): readonly string[] => {
    const count = total(result, ({ uncompared }) => uncompared[name]);
    return count === 0 ? [] : [`${plural(count, 'message')} ${what}`];
  };
  const unseen = result.unseen.map(({ topic, queueId, source, isBrokerAbsent }) => {
    const why = isBrokerAbsent
      ? 'on a broker that the name servers do not list'
      : 'which RocketMQ no longer has';
    return `${topic}/${queueId} of ${source}, ${why}`;
  });
  return [
    ...counted('notWanted', 'that the import need not copy'),
    ...counted('removedThere', 'that RocketMQ has removed'),
    ...counted('removedHere', 'that retention or a purge has removed here'),
    ...unseen,
    ...result.passedOver.map(
      ({ count, topic, group }) =>
        `${plural(count, 'message')} of ${topic} that ${group} has yet to consume`,
    ),
    ...(result.omitted.length === 0 ? [] : [`the topics ${result.omitted.join(', ')}`]),
    ...result.waiting.map((text) => `still to come: ${text}`),
  ];
}

const FAULT_TEXTS: Readonly<Record<Fault, string>> = {
  missing: 'missing',
  changed: 'with other contents',
  surplus: 'twice, out of order or only here',
  toCome: 'still to come',
};

function faultsText(countOf: (fault: Fault) => number): string {
  const faults = Object.keys(FAULT_TEXTS) as Fault[]; // the keys of a record of faults
  const found = faults.filter((fault) => countOf(fault) > 0);
  return found.map((fault) => `${countOf(fault)} ${FAULT_TEXTS[fault]}`).join(', ');
}

function standingText({ standing, count }: PositionReport): string {
  const messages = plural(count, 'message');
  const texts: Record<PositionReport['standing'], string> = {
    absent: 'has no position here',
    skips: `skips ${messages} that it has consumed on neither side`,
    ahead: `has consumed ${messages} more here`,
    behind: `gets ${messages} again here`,
    foreign: `gets ${messages} of another group`,
    same: 'same position',
  };
  return texts[standing];
}

function verdictText(result: Verification): string {
  const compared = plural(
    total(result, ({ here }) => here.count),
    'message',
  );
  const wrongCount = result.positions.filter(isWrong).length;
  const faults = [
    faultsText((fault) => faultCount(result, fault)),
    wrongCount === 0 ? '' : plural(wrongCount, 'wrong position'),
  ].filter((text) => text !== '');
  const texts: Record<Verdict, string> = {
    different: `DIFFERENT: ${faults.join(', ')}`,
    incomplete: `INCOMPLETE: ${faults.join(', ') || 'a broker of RocketMQ was not read'}`,
    partlyCompared: `no difference in the ${compared} that both sides have; the rest is listed above`,
    equal: `equal: ${compared} in ${plural(result.queues.length, 'queue')}`,
  };
  return texts[verdictOf(result)];
}

function linesOf({ environment, paint }: Invocation, result: Verification, addresses: string) {
  const line = (label: string, text: string) =>
    labelled(label, text, LABEL_WIDTH, environment.stdout.columns);
  const columns = [
    ...leftColumns('queue at RocketMQ'),
    ...rightColumns('from', 'there', 'here'),
    ...leftColumns('digest there', 'digest here', ''),
  ];
  const rows = result.queues.map(({ queue, from, there, here, faults }) => {
    const digests = [there, here].map(({ count, digest }) =>
      count === 0 ? '-' : digest.slice(0, DIGEST_CHARACTERS),
    );
    const texts = [nameOf(queue), from, there.count, here.count, ...digests];
    return [
      ...texts.map((text) => cell(text)),
      cell(
        faultsText((fault) => faults[fault]),
        'bad',
      ),
    ];
  });
  const positions = result.positions.map((each) => [
    cell(each.group),
    cell(each.topic),
    cell(standingText(each), isWrong(each) ? 'bad' : 'plain'),
  ]);
  const faultTotal = total(
    result,
    ({ faults }) => faults.missing + faults.changed + faults.surplus,
  );
  const groups = result.brokerGroups.map(
    (each) => `${each.brokerGroup} of cluster ${each.clusterId}`,
  );
  const unlistedCount = faultTotal - result.findings.length;
  return [
    ...line('read at', `${timeText(result.startedAtMs)} UTC`),
    ...line('RocketMQ', addresses),
    ...line('mq-raft', groups.join(', ')),
    ...tableLines(columns, rows, paint),
    ...(positions.length === 0
      ? []
      : tableLines(leftColumns('group', 'topic', ''), positions, paint)),
    ...result.findings.flatMap(({ fault, queue, offset, messageId, differsIn }) =>
      line(
        fault,
        printable(
          `${nameOf(queue)} at ${offset}, id ${messageId}${differsIn === undefined ? '' : `: ${differsIn}`}`,
        ),
      ),
    ),
    ...(unlistedCount > 0 ? line('', `and ${unlistedCount} more`) : []),
    ...gapsOf(result).flatMap((text) => line('not read', text)),
    ...line('verdict', verdictText(result)),
  ];
}

function jsonOf(result: Verification, rocketMq: string): object {
  const texts = (counts: object) =>
    Object.fromEntries(Object.entries(counts).map(([name, count]) => [name, String(count)]));
  return {
    kind: 'importVerification',
    verdict: verdictOf(result),
    rocketMq,
    brokerGroups: result.brokerGroups,
    startedAt: new Date(result.startedAtMs).toISOString(),
    queues: result.queues.map(({ queue: { broker, topic, queueId }, ...report }) => ({
      broker,
      topic,
      queueId,
      hereTopic: report.topic,
      hereQueueId: report.hereQueueId,
      ...texts({ from: report.from, end: report.end }),
      there: texts(report.there),
      here: texts(report.here),
      faults: texts(report.faults),
      uncompared: texts(report.uncompared),
    })),
    positions: result.positions.map((each) => ({ ...each, count: String(each.count) })),
    findings: result.findings.map(({ fault, queue: { broker, topic, queueId }, ...found }) => {
      return { fault, broker, topic, queueId, ...texts(found) };
    }),
    notCompared: gapsOf(result),
  };
}
