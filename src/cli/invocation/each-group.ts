/**
 * Makes a command about one broker group a command about the cluster: it runs once for each group. Text gets a heading
 * for each, and every JSON object the member `brokerGroup`. A group that fails is named at the end (silent-groups.ts).
 */
import { mapBounded } from '../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../client/limits.ts';
import { type KnownGroup, NoNodesKnown } from '../../client/node-directory.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import { withBrokerGroup } from '../output/json.ts';
import { CliError, errorReportOf, hasNoUsersYet } from './cli-error.ts';
import type { Output } from './environment.ts';
import { CLI_EXIT } from './exit-codes.ts';
import type { Invocation, Run } from './invocation.ts';
import { Progress } from './progress.ts';

type Work = (invocation: Invocation) => Promise<number>;

export interface EachGroupOptions {
  /** With 1, the work may stream, show progress and ask the user. With more, its output is shown when it has ended. */
  readonly atOnceMax?: number;
  /** No further group is begun after one has failed. */
  readonly stopsAtFailure?: true;
  /** The work uses `client`, not `admin`. Both ask the name servers, and one lookup is enough. */
  readonly usesClient?: true;
  /** Limits the work to the groups that may have this node. */
  readonly nodeId?: string;
  /** The catalogue's group comes first. */
  readonly beginsAtCatalogue?: true;
}

export const SEQUENTIAL: EachGroupOptions = { atOnceMax: 1 };
/** Options for work that reads whole logs. Groups may share machines. */
export const FEW_AT_ONCE: EachGroupOptions = { atOnceMax: 4 };

export function forEachGroup(run: Run, options: EachGroupOptions = {}): Run {
  return (command, work, effect) =>
    run(command, (invocation) => inEachGroup(invocation, options, work), effect);
}

/** With a named group, or a cluster of one group, the work runs once, unchanged. */
export async function inEachGroup(invocation: Invocation, options: EachGroupOptions, work: Work) {
  const groups = await severalGroups(invocation, options);
  if (groups === null) {
    const isForAll = options.usesClient && invocation.brokerGroup.brokerGroup === undefined;
    if (isForAll && invocation.client().directory.isFixed) invocation.everywhere.onOneGroup?.();
    return work(invocation);
  }
  const { nodeId: wanted } = options;
  const fitting = groups.filter(
    ({ nodes }) =>
      wanted === undefined || nodes.length === 0 || nodes.some(({ nodeId }) => nodeId === wanted),
  );
  if (fitting.length === 0) {
    const what = `No broker group has a running node ${wanted}`;
    throw new CliError({ exit: CLI_EXIT.notFound, what, why: null, todo: null });
  }
  const names = fitting.map(({ group }) => group);
  const home = options.beginsAtCatalogue ? await catalogueHomeOf(invocation, names) : null;
  names.sort((a, b) => Number(b === home) - Number(a === home));
  return inGroups(invocation, names, options, work);
}

/** Any group may have been restored to a time before the catalogue, so all are asked until one knows the catalogue's group. */
async function catalogueHomeOf({ client, signal }: Invocation, names: readonly string[]) {
  for (const name of names) {
    try {
      const { home } = await client().askGroup(name, { kind: 'catalogueState' }, { signal });
      if (home !== '') return home;
    } catch (error) {
      // The work itself reports a group that is silent or too old.
      if (!(error instanceof BrokerError)) throw error;
    }
  }
  return null;
}

/** Returns null if the command is about one group. If no name server answers, the command's own request reports that. */
export async function severalGroups(
  invocation: Invocation,
  { usesClient }: EachGroupOptions = {},
): Promise<readonly KnownGroup[] | null> {
  if (invocation.brokerGroup.brokerGroup !== undefined) return null;
  try {
    const groups = await (usesClient
      ? invocation.client()
      : invocation.admin()
    ).directory.wholeCluster();
    return groups.length > 1 ? groups : null;
  } catch (error) {
    if (!(error instanceof NoNodesKnown)) throw error;
    return null;
  }
}

/** @returns the first exit code that is not 0 @throws "not found" if every group says so */
export async function inGroups(
  invocation: Invocation,
  names: readonly string[],
  { atOnceMax = GROUPS_AT_ONCE_MAX, stopsAtFailure }: EachGroupOptions,
  work: Work,
): Promise<number> {
  const { doing, environment, silentGroups } = invocation;
  const sections = new Sections(invocation, names, atOnceMax > 1);
  const absences: unknown[] = [];
  const run = async (name: string, at: number): Promise<number> => {
    const [failed] = silentGroups.keys();
    if (stopsAtFailure && failed !== undefined) {
      silentGroups.set(name, {
        exit: CLI_EXIT.failure,
        why: `not begun, because ${failed} failed`,
      });
      return CLI_EXIT.ok;
    }
    try {
      return await work(sections.open(at));
    } catch (error) {
      const problem = errorReportOf(error, doing());
      if (problem === null || problem.exit === CLI_EXIT.usage) throw error;
      const why = [problem.what, problem.why, problem.todo].filter((part) => part !== null);
      if (problem.exit === CLI_EXIT.notFound) absences.push(error);
      else
        silentGroups.set(name, {
          exit: problem.exit,
          why: why.join('\n  '),
          isJoining: hasNoUsersYet(error),
        });
      return CLI_EXIT.ok;
    } finally {
      sections.close(at);
      await environment.stdout.drained();
    }
  };
  const exits = await mapBounded(names, atOnceMax, run).finally(() => sections.stop());
  if (absences.length > 0 && absences.length === names.length) throw absences[0];
  return exits.find((exit) => exit !== CLI_EXIT.ok) ?? CLI_EXIT.ok;
}

/** Shows the output of the groups in the order in which they are named. */
class Sections {
  readonly #invocation: Invocation;
  readonly #names: readonly string[];
  /** Output that waits for earlier output, by position. null: the groups run in turn. */
  readonly #held: Map<number, (() => void)[]> | null;
  readonly #closed = new Set<number>();
  readonly #progress: Progress | null;
  #shownCount = 0;
  #headed: string | null = null;

  constructor(invocation: Invocation, names: readonly string[], isParallel: boolean) {
    const { stderr, clock } = invocation.environment;
    const text = () => `${this.#closed.size} of ${names.length} broker groups are done ...`;
    this.#invocation = invocation;
    this.#names = names;
    this.#held = isParallel ? new Map() : null;
    this.#progress = isParallel ? new Progress(stderr, clock, text) : null;
  }

  open(at: number): Invocation {
    const whole = this.#invocation;
    const brokerGroup = this.#names[at] ?? '';
    const held: (() => void)[] = [];
    this.#held?.set(at, held);
    const show = (write: () => void) => (this.#held === null ? write() : void held.push(write));
    const { environment } = whole;
    const own: Partial<Invocation> = {
      brokerGroup: { brokerGroup },
      environment: this.#held === null ? environment : { ...environment, stderr: NO_PROGRESS },
      admin: () => whole.admin().of(brokerGroup),
      print: (text) => show(() => this.#print(brokerGroup, text)),
      note: (text) => show(() => whole.note(`${brokerGroup}: ${text}`)),
    };
    // A spread would evaluate the getters that choose the cluster, and some commands need no cluster.
    const members = Object.getOwnPropertyDescriptors(whole);
    return Object.assign(Object.defineProperties({}, members) as Invocation, own);
  }

  close(at: number): void {
    this.#closed.add(at);
    for (; this.#closed.has(this.#shownCount); this.#shownCount++) {
      this.#progress?.erase();
      for (const write of this.#held?.get(this.#shownCount) ?? []) write();
      this.#held?.delete(this.#shownCount);
    }
  }

  stop(): void {
    this.#progress?.stop();
  }

  #print(brokerGroup: string, text: string): void {
    const { output, paint, print } = this.#invocation;
    if (output === 'table' && this.#headed !== brokerGroup) {
      print(`${this.#headed === null ? '' : '\n'}${paint(`== ${brokerGroup}`, 'bold')}\n`);
      this.#headed = brokerGroup;
    }
    print(output === 'json' ? withBrokerGroup(text, brokerGroup) : text);
  }
}

/** Progress lines of several groups would overwrite each other. */
const NO_PROGRESS: Output = { isTty: false, columns: 80, write: () => {}, drained: async () => {} };
