/** Carries out a cluster file: looks at what runs, does the next step that can be done, and looks again. */

import { delay } from '../../../io/pause.ts';
import { slotOf } from '../../../protocol/broker-ports.ts';
import { errorReportOf, hasNoUsersYet, isTransient } from '../../invocation/cli-error.ts';
import { CLI_EXIT } from '../../invocation/exit-codes.ts';
import type { Invocation } from '../../invocation/invocation.ts';
import { writeArchiver } from '../../production/archiver-machine.ts';
import { machineHostOf } from '../../production/machines.ts';
import { ADMINISTRATOR, type WrittenMachine } from '../../production/production-directory.ts';
import type { ClusterAccess } from './cluster-access.ts';
import type { ClusterFile } from './cluster-file.ts';
import { type Drift, driftOf } from './drift.ts';
import { type Folders, type Founding, NO_FOUNDING } from './folders.ts';
import { withKeyStep } from './key-step.ts';
import { NO_NOTES, notesOf } from './machine-notes.ts';
import { addStep, type Step } from './member-steps.ts';
import { isDegraded, outagesOf } from './outages.ts';
import { commandOf, foundedText, printEnd, printInstall, problemsError } from './output.ts';
import { startWaits } from './start-waits.ts';
import { type Survey, survey } from './survey.ts';

const POLL_INTERVAL_MS = 1_000;
/** A node that has just joined, or has a new leader, counts as down for a moment. */
const OUTAGE_POLL_COUNT = 5;

export interface Undertaking {
  readonly invocation: Invocation;
  readonly access: ClusterAccess;
  readonly path: string;
  readonly file: ClusterFile;
  /** null if the cluster has no directory of `init --production`; `member add` then prints start lines. */
  readonly folders: Folders | null;
  readonly founding: Founding;
  readonly prunes: boolean;
  readonly retires: boolean;
  /** The step's arguments, with the operator's options. */
  readonly wordsOf: (step: Step) => readonly string[];
}

export class StepRunner {
  readonly #job: Undertaking;
  /** Each command runs until it is accepted. If the difference stays, its effect is still on the way. */
  readonly #begun = new Set<string>();
  /** The machines whose install line was printed, and the commands that were named. */
  readonly #announced = new Set<string>();
  #founding: Founding;
  /** null with --no-wait. */
  #deadlineAtMs: number | null = null;
  /** The transient error of this round. The next round tries again. */
  #setback: string | null = null;

  constructor(job: Undertaking) {
    this.#job = job;
    this.#founding = job.founding;
  }

  /** @param waitMs null: the run ends when no step can run now */
  async run(first: Survey, waitMs: number | null): Promise<number> {
    const { access, file, folders, invocation, path, prunes, retires } = this.#job;
    const { clock, files } = invocation.environment;
    const deadlineAtMs = clock.monotonicMs() + (waitMs ?? 0);
    this.#deadlineAtMs = waitMs === null ? null : deadlineAtMs;
    let said = '';
    let outageCount = 0;
    for (let seen = first; ; seen = await access.with(survey)) {
      this.#requireAdmitted(seen);
      const ofServers = driftOf(file, seen, this.#founding.groups, prunes, retires);
      const drift = withKeyStep(ofServers, file, this.#job.folders?.directory, files);
      if (drift.problems.length > 0) throw problemsError(path, CLI_EXIT.conflict, drift.problems);
      const exit = await this.#advance(drift);
      if (exit === CLI_EXIT.ok) continue;
      if (exit !== null) return exit;
      const waits =
        this.#setback === null
          ? [
              ...waitsOf(drift, seen, this.#founding),
              ...(await startWaits(invocation, drift, seen)),
            ]
          : [`a retry (${this.#setback})`];
      if (waits.length === 0) {
        access.putContext(drift.nameServers.map(({ address }) => address));
        const outages = outagesOf(file, seen, drift, prunes);
        const isFinal = outages.length === 0 || ++outageCount >= OUTAGE_POLL_COUNT;
        if (isFinal) {
          printEnd(invocation, file.cluster, [], {
            outages,
            ...notesOf(file, seen, folders !== null),
          });
          return isDegraded(outages) ? CLI_EXIT.unhealthy : CLI_EXIT.ok;
        }
      } else if (clock.monotonicMs() >= deadlineAtMs) {
        printEnd(invocation, file.cluster, waits, { outages: [], ...NO_NOTES });
        return waitMs === null && this.#setback === null ? CLI_EXIT.ok : CLI_EXIT.pending;
      }
      const text = waits.length === 0 ? said : `waiting for ${waits.join('; ')}`;
      if (text !== said) invocation.note(text);
      said = text;
      await delay(clock, POLL_INTERVAL_MS, invocation.signal);
    }
  }

  /** No wait mends credentials that have ended. Only a new broker group refuses them for a time. */
  #requireAdmitted({ groups, silent }: Survey): void {
    const [error] = [...silent.values()].filter((each) => isDenial(each) && !hasNoUsersYet(each));
    if (error !== undefined && groups.length === 0 && !this.#founding.isNew) throw error;
  }

  /** @returns the exit code of the command that was run; null if nothing can run */
  async #advance(drift: Drift): Promise<number | null> {
    const { folders, wordsOf } = this.#job;
    this.#setback = null;
    // While a broker group is silent, servers that run would look new.
    if (drift.absent.some(({ name }) => !this.#founding.groups.includes(name))) return null;
    if (this.#founding.groups.length > 0 && drift.absent.length === 0 && folders !== null) {
      const exit = this.#founding.isNew ? await this.#addAdministrator() : CLI_EXIT.ok;
      if (exit !== CLI_EXIT.ok) return exit;
      this.#job.invocation.note(foundedText(this.#job.file, this.#founding));
      [this.#founding, folders.founding] = [NO_FOUNDING, NO_FOUNDING];
    }
    // A machine gets one install line, so all of its new nodes must be added in the same round.
    const freeing = drift.steps.filter(({ freesAddress }) => freesAddress);
    const exit = freeing.length === 0 ? await this.#announce(drift) : null;
    if (exit !== null || this.#setback !== null) return exit;
    const step = (freeing.length === 0 ? drift.steps : freeing).find(
      (each) => each.awaits === null && !this.#begun.has(commandOf(each)),
    );
    if (step === undefined) return null;
    if (this.#isNews(commandOf(step))) this.#job.invocation.note(`running ${commandOf(step)}`);
    const outcome = await this.#try(step, [...wordsOf(step), ...this.#waitFlags(step)]);
    if (outcome !== null) this.#begun.add(commandOf(step));
    if (step.kind === 'key' && folders !== null && isAccepted(outcome))
      await this.#job.access.outliveToken(folders.directory);
    return outcome === CLI_EXIT.pending ? null : outcome;
  }

  /** A step waits no longer than `apply` itself. */
  #waitFlags({ kind, words }: Step): readonly string[] {
    if (kind !== 'retirement' && kind !== 'key' && words[0] !== 'member') return [];
    if (this.#deadlineAtMs === null) return ['--no-wait'];
    const leftMs = this.#deadlineAtMs - this.#job.invocation.environment.clock.monotonicMs();
    return ['--wait', `${Math.max(1, Math.floor(leftMs))}ms`];
  }

  /** @returns the exit code; null after a transient error */
  async #try(
    step: Pick<Step, 'words'>,
    words: readonly string[],
    onOutput?: (text: string) => void,
  ): Promise<number | null> {
    const exit = await this.#job.access.run(words, onOutput, (what) => {
      this.#setback = what;
    });
    if (this.#setback !== null) return null;
    if (isAccepted(exit)) this.#job.invocation.changesMade.push(commandOf(step));
    return exit;
  }

  readonly #isNews = (name: string): boolean =>
    !this.#announced.has(name) && !!this.#announced.add(name);

  async #addAdministrator(): Promise<number | null> {
    const { access, invocation } = this.#job;
    try {
      const users = await access.with(({ client, signal }) => client().users({ signal }));
      if (users.some(({ user }) => user === ADMINISTRATOR)) return CLI_EXIT.ok;
    } catch (error) {
      const report = errorReportOf(error, invocation.doing());
      if (!isTransient(report)) throw error;
      this.#setback = report.what;
      return null;
    }
    const words = ['user', 'add', ADMINISTRATOR, '--super'];
    return this.#try({ words }, words);
  }

  /** Adds the new nodes, and prints the lines of all machines that can be installed now. */
  async #announce(drift: Drift): Promise<number | null> {
    const { folders, invocation, wordsOf } = this.#job;
    const isNews = this.#isNews;
    const adding = drift.steps.filter(({ adds, awaits }) => adds !== undefined && awaits === null);
    const joining = drift.joining.map(({ group, node }) => addStep(group, node, null));
    const machines: WrittenMachine[] = [];
    /** The hosts whose name server is in the folder of a new node. */
    const served: string[] = [];
    let exit: number | null = null;
    for (const step of [...adding, ...joining]) {
      if (step.adds === undefined || !isNews(step.adds.raftAddress)) continue;
      const waiting = joining.includes(step) ? folders?.waiting(step.adds) : null;
      if (!waiting && folders === null) exit = await this.#try(step, wordsOf(step));
      else if (!waiting) exit = await this.#try(step, [...wordsOf(step), '-o', 'json'], () => {});
      if (this.#setback !== null) this.#announced.delete(step.adds.raftAddress);
      if (this.#setback !== null || (exit ?? CLI_EXIT.ok) !== CLI_EXIT.ok) break;
      const folder = waiting ?? folders?.waiting(step.adds);
      if (!folder) continue;
      machines.push(folder);
      if (slotOf(step.adds.raftAddress) === 1) served.push(folder.host);
    }
    const groups = drift.absent.filter(
      ({ name }) => this.#founding.groups.includes(name) && isNews(name),
    );
    // After a failed addition it is not known which name servers come with a broker.
    const alone = (this.#setback === null ? drift.newNameServers : [])
      .filter(isNews)
      .filter((address) => !served.includes(machineHostOf(address)));
    const all = drift.nameServers.map(({ address }) => address);
    if (folders !== null)
      machines.unshift(...folders.write(groups, this.#founding.isNew, all, alone));
    const newArchiver = folders?.archiverToInstall(drift);
    if (folders !== null && newArchiver && isNews('the archiver'))
      machines.push(
        writeArchiver(folders.directory, invocation.environment.files, {
          ...newArchiver,
          nameServers: all,
        }),
      );
    printInstall(invocation, machines);
    return exit;
  }
}

function isAccepted(exit: number | null): boolean {
  return exit === CLI_EXIT.ok || exit === CLI_EXIT.pending;
}

function codeOf(error: Error | undefined): unknown {
  return error !== undefined && 'code' in error ? error.code : 'timeout';
}

function isDenial(error: Error | undefined): boolean {
  return codeOf(error) === 'forbidden' || codeOf(error) === 'unauthenticated';
}

function waitsOf(drift: Drift, { silent }: Survey, founding: Founding): readonly string[] {
  const namesByWait = new Map<string, string[]>();
  for (const { name } of drift.absent) {
    const wait = groupWaitOf(silent.get(name), founding.groups.includes(name) && !founding.isNew);
    namesByWait.set(wait, [...(namesByWait.get(wait) ?? []), name]);
  }
  const groups = [...namesByWait].map(
    ([wait, names]) => `broker group${names.length > 1 ? 's' : ''} ${names.join(', ')} ${wait}`,
  );
  const nodeIds = drift.joining.map(({ node }) => node.nodeId).join(', ');
  const first = [
    ...groups,
    ...(nodeIds === '' ? [] : [`${nodeIds} to join`]),
    ...drift.newNameServers.map((address) => `name server ${address}`),
    ...(drift.newArchiver ? [`the archiver on ${drift.newArchiver.host}`] : []),
  ];
  const [step] = drift.steps;
  return first.length > 0 || step === undefined
    ? first
    : [step.awaits ?? `\`${commandOf(step)}\` to complete`];
}

/** @param isAdded the broker group is new in a cluster that runs */
function groupWaitOf(error: Error | undefined, isAdded: boolean): string {
  // A new broker group refuses every user until it has copied them.
  if (isAdded && isDenial(error)) return "to start all nodes, and copy the cluster's users";
  // The message of a timeout counts attempts, so it would be new every time.
  return `to serve${codeOf(error) === 'timeout' ? '' : ` (${error?.message})`}`;
}
