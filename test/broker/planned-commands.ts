/** Runs a command whose plan is outdated by the time its change arrives. */
import type { BrokerRequest } from '../../src/protocol/broker-api.ts';
import type { Fixture } from './broker-fixture.ts';
import { terminalAt } from './broker-terminal.ts';

const CHANGES = [
  'resetOffset',
  'topicPurge',
  'topicDelete',
  'groupDelete',
  'topicChange',
  'groupPrune',
  'settingPut',
];

function isChange(request: BrokerRequest): boolean {
  const isDryRun = Reflect.get(request, 'dryRun') || Reflect.get(request, 'isDryRun');
  return CHANGES.includes(request.kind) && !isDryRun;
}

export interface Circumstances {
  /** Runs once, before the first request that changes something. */
  readonly meanwhile?: () => Promise<unknown>;
  /** What the operator types. Absent: there is no terminal. */
  readonly types?: string;
}

export async function runPlanned(
  fixture: Pick<Fixture, 'broker'>,
  line: string,
  { meanwhile, types }: Circumstances = {},
) {
  const terminal = terminalAt(fixture);
  const { answer } = terminal.cluster;
  const changes: BrokerRequest[] = [];
  if (types !== undefined) terminal.answers = [types];
  terminal.cluster.answer = async (request, ...rest) => {
    if (isChange(request) && changes.push(request) === 1) await meanwhile?.();
    return answer(request, ...rest);
  };
  const exit = await terminal.run(...line.split(' '));
  return { exit, stdout: terminal.stdout.text, stderr: terminal.stderr.text, changes };
}
