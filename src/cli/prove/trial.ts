/** One run of `prove`: load, find the rate, overload, break, read to the end, audit. It returns a result however it ends. */
import { countText } from '../../base/count-text.ts';
import { MINUTE_MS, SECOND_MS } from '../../base/durations.ts';
import { FINDING_KINDS, type FindingKind } from '../../client/load/ledger.ts';
import { DELAY_MS, type TopicTally } from '../../client/load/loader.ts';
import { BUNDLE_TOPIC } from '../../protocol/reserved-topics.ts';
import { Interrupted } from '../invocation/environment.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import { durationText, printable, type Style } from '../output/text.ts';
import { auditAccount, auditReplicas } from './audits.ts';
import { GivenUp, Injector, type Stage } from './injector.ts';
import type { Journal } from './journal.ts';
import { Fleet } from './load/fleet.ts';
import { type OverloadPoint, offerOverload } from './load/overload.ts';
import { halfOf, type RateFound, searchRate } from './load/rate-search.ts';
import { faultMeasuresText, overloadSentence, rateSentence } from './output.ts';
import { failureText } from './own-cluster.ts';
import { topicsOf } from './plan.ts';
import type { Audit, ProveResult } from './verdict.ts';

const WARM_UP_PER_SECOND = 200;
/** Without a search for the rate, the cluster would be broken while it is still cold. */
const LOAD_BEFORE_FAULTS_MS = 5_000;
const FIRST_MESSAGES_MS_MAX = 30_000;
/** RocketMQ refuses shorter polls and invisible times, and rounds delivery times down to the second. */
const FOREIGN_TIMES = { pollMs: 5_000, invisibleMs: 10_000, clockSlackMs: SECOND_MS };
const OWN_TIMES = { pollMs: 1_000, invisibleMs: 5_000 };
/** A call is retried through a restart of all nodes. */
const CALL_MS_MAX = MINUTE_MS;
const DRAIN_MS_MAX = 30 * MINUTE_MS;
/** A missing message is lost after this much silence, if the consumers' polls were answered. */
const SILENCE_MS = { own: 15_000, foreign: 45_000 };

export type Setting = Omit<Stage, 'fleet' | 'say'> & { readonly journal: Journal };

export class Trial {
  readonly #invocation: Invocation;
  readonly #setting: Setting;
  readonly #fleet: Fleet;
  readonly #injector: Injector;
  readonly #progress: Progress;
  readonly #audits: Audit[] = [];
  #doing = 'starting';
  #rate: RateFound | null = null;
  #overload: readonly OverloadPoint[] = [];
  #perSecond: number | null = null;
  #isDrained = false;
  #settings: readonly string[] = [];

  constructor(invocation: Invocation, setting: Setting) {
    const { clock, stderr } = invocation.environment;
    this.#invocation = invocation;
    this.#setting = setting;
    this.#fleet = new Fleet(clock, invocation.signal);
    const say = (text: string): void => this.#say(text);
    this.#injector = new Injector({ ...setting, fleet: this.#fleet, say });
    this.#progress = new Progress(stderr, clock, () => this.#progressText());
  }

  async run(): Promise<ProveResult> {
    const startedAtMs = this.#invocation.environment.clock.wallMs();
    const doubts: string[] = [];
    const doubting = async (step: () => Promise<void>): Promise<boolean> => {
      try {
        await step();
        return true;
      } catch (error) {
        if (error instanceof Interrupted) doubts.push('the run was interrupted');
        else if (error instanceof GivenUp) doubts.push(error.message);
        else doubts.push(`${this.#doing}: ${failureText(this.#invocation, error)}`);
        return false;
      }
    };
    try {
      if (await doubting(() => this.#load())) {
        await doubting(() => this.#break());
        // What went wrong may have lost messages, which matters more.
        if (!this.#invocation.signal.aborted) await doubting(() => this.#check());
      }
    } finally {
      this.#progress.stop();
      await this.#fleet.end();
    }
    return this.#result(startedAtMs, doubts);
  }

  async #load(): Promise<void> {
    const fleet = this.#fleet;
    const { cluster, plan } = this.#setting;
    this.#settings = (await cluster?.settings()) ?? [];
    await this.#addProcess();
    // A given rate has no search that could add processes.
    while (plan.perSecond !== null && (await this.#addProcess()));
    this.#doing = 'warming up';
    // A new consumer group of another server may start at the end of its queues.
    if (plan.isForeign) await this.#untilEachTopic(({ unpolledMs }) => unpolledMs !== null, 'read');
    fleet.perSecond = Math.min(WARM_UP_PER_SECOND, plan.perSecond ?? Infinity);
    await this.#untilEachTopic(({ acknowledged }) => acknowledged > 0, 'send to');
    await this.#untilEachTopic(({ confirmed }) => confirmed > 0, 'consume from');
    if (plan.perSecond === null) {
      this.#doing = 'finding the highest rate';
      this.#rate = await searchRate(fleet, plan.p99Ms, () => this.#addProcess());
      this.#say(rateSentence(this.#rate, plan.p99Ms, fleet.processCount));
      if (this.#rate.highest !== null) {
        this.#doing = 'overloading';
        this.#overload = await offerOverload(fleet, this.#rate.highest.perSecond);
        this.#say(overloadSentence(this.#overload));
      }
      this.#perSecond = halfOf(this.#rate);
    } else this.#perSecond = plan.perSecond;
    fleet.perSecond = this.#perSecond;
    this.#say(`holding ${countText(this.#perSecond)} sends a second`);
    this.#doing = 'loading';
    await fleet.measure(plan.perSecond === null ? SECOND_MS : LOAD_BEFORE_FAULTS_MS);
  }

  async #untilEachTopic(isReady: (topic: TopicTally) => boolean, verb: string): Promise<void> {
    const fleet = this.#fleet;
    const endMs = fleet.nowMs + FIRST_MESSAGES_MS_MAX;
    for (;;) {
      const late = fleet.topics.find((topic) => !isReady(topic));
      if (late === undefined) return;
      this.#doing = `warming up: waiting to ${verb} ${late.name}`;
      if (fleet.nowMs >= endMs)
        throw new GivenUp(`cannot ${verb} ${late.name}: ${fleet.lastError ?? 'nothing came'}`);
      await fleet.wait();
    }
  }

  async #addProcess(): Promise<boolean> {
    const { cluster, journal, plan } = this.#setting;
    const { isForeign, processCountMax, runId, seeds, sizeBytes } = plan;
    if (this.#fleet.processCount >= processCountMax) return false;
    const topics = topicsOf(plan, this.#fleet.processCount);
    if (cluster !== null) {
      const names = topics.flatMap(({ name, type }) =>
        type === 'bundled' ? [name, BUNDLE_TOPIC + name] : name,
      );
      journal.note({ topics: [...journal.left.topics, ...names] });
      for (const { name, type } of topics) await cluster.createTopic(name, type);
    }
    const clockSlackMs = Math.max(0, ...(cluster?.nodes ?? []).map(({ aheadMs }) => aheadMs));
    const times = isForeign ? FOREIGN_TIMES : { ...OWN_TIMES, clockSlackMs };
    const loaderPlan = { isForeign, runId, seeds, sizeBytes, topics, timeoutMs: CALL_MS_MAX };
    const { processes } = this.#invocation.environment;
    await this.#fleet.add(() => processes.startLoader({ ...loaderPlan, ...times }));
    return true;
  }

  async #break(): Promise<void> {
    const { durationMs, faults, watchedCount } = this.#setting.plan;
    const injector = this.#injector;
    const sayMeasures = (): void => {
      const record = injector.records.at(-1)!; // A fault has just ended.
      if (record.doubt === null) this.#say(`  recovered: ${faultMeasuresText(record)}`, 'dim');
      else this.#say(`  it did not happen: ${record.doubt}`, 'bad');
    };
    this.#doing = 'waiting for health';
    await injector.untilHealthy();
    const endMs = this.#fleet.nowMs + durationMs;
    this.#doing = watchedCount > 0 ? 'watching' : 'breaking';
    for (let count = 0; count < watchedCount; count++) {
      this.#say('your turn: pull a plug', 'accent');
      if (!(await injector.watch(endMs)))
        throw new GivenUp(`only ${count} of ${watchedCount} faults happened in time`);
      sayMeasures();
    }
    for (let round = 0; faults.length > 0 && (round === 0 || this.#fleet.nowMs < endMs); round++) {
      for (const [at, fault] of faults.entries()) {
        await injector.cause(fault, round + at);
        sayMeasures();
      }
    }
  }

  async #check(): Promise<void> {
    const { cluster } = this.#setting;
    const fleet = this.#fleet;
    this.#doing = 'reading to the end';
    await this.#drain();
    if (cluster !== null) {
      this.#doing = 'account';
      const nextTally = () => fleet.measure(SECOND_MS / 2);
      this.#audits.push(await auditAccount(cluster, () => fleet.topics, nextTally));
      await fleet.end();
      this.#doing = 'verify';
      this.#audits.push(await auditReplicas(cluster));
      this.#invocation.signal.throwIfAborted();
    }
  }

  /** An acknowledgement that a fault has undone shows only when the invisible time of its message is over. */
  async #drain(): Promise<void> {
    const fleet = this.#fleet;
    const { isForeign, patienceMs } = this.#setting.plan;
    const { invisibleMs, pollMs } = isForeign ? FOREIGN_TIMES : OWN_TIMES;
    const silenceMs = isForeign ? SILENCE_MS.foreign : SILENCE_MS.own;
    const beginMs = fleet.nowMs;
    const earliestMs = beginMs + (isForeign ? 2 * invisibleMs : invisibleMs + DELAY_MS / 2);
    let [activeMs, servedSinceMs] = [beginMs, beginMs];
    fleet.perSecond = 0;
    for (;;) {
      const { sample } = await fleet.measure(1);
      const { inFlightCount, nowMs } = fleet;
      const unserved = fleet.topics.find(
        ({ unpolledMs }) => (unpolledMs ?? Infinity) >= pollMs + invisibleMs,
      );
      const isServed = unserved === undefined;
      this.#doing = isServed
        ? 'reading to the end'
        : `waiting for answers to polls of ${unserved.name}`;
      if (sample.deliveryCount > 0 || inFlightCount > 0) activeMs = nowMs;
      if (!isServed) servedSinceMs = Infinity;
      else servedSinceMs = Math.min(servedSinceMs, nowMs);
      const isComplete =
        inFlightCount === 0 && fleet.total('owed') === 0 && sample.deliveryCount === 0;
      if (isComplete && isServed && nowMs >= earliestMs) break;
      if (nowMs - Math.max(activeMs, servedSinceMs) >= silenceMs) {
        await fleet.declareLosses();
        break;
      }
      if (nowMs - activeMs > patienceMs + silenceMs || nowMs - beginMs > DRAIN_MS_MAX)
        throw new GivenUp(
          `the consumers could not read to the end; ${countText(fleet.total('owed'))} messages have not arrived. Last error: ${fleet.lastError ?? 'none'}`,
        );
    }
    this.#isDrained = true;
  }

  #result(startedAtMs: number, doubts: readonly string[]): ProveResult {
    const { nowMs, processCount, reports, timeline, topics } = this.#fleet;
    const countOf = (kind: FindingKind): number =>
      reports.reduce((sum, { findingCounts }) => sum + (findingCounts[kind] ?? 0), 0);
    const findingCounts = Object.fromEntries(FINDING_KINDS.map((kind) => [kind, countOf(kind)]));
    return {
      plan: this.#setting.plan,
      startedAtMs,
      tookMs: nowMs,
      rate: this.#rate,
      overload: this.#overload,
      perSecond: this.#perSecond,
      processCount,
      topics,
      repeatCount: reports.reduce((sum, { repeatCount }) => sum + repeatCount, 0),
      // It has an entry for each kind.
      findingCounts: findingCounts as Record<FindingKind, number>,
      examples: reports.flatMap(({ examples }) => examples),
      faults: this.#injector.records,
      audits: this.#audits,
      isDrained: this.#isDrained,
      doubts: [...new Set(doubts)],
      timeline,
      nodes: this.#setting.cluster?.nodes ?? [],
      settings: this.#settings,
    };
  }

  #progressText(): string {
    const fleet = this.#fleet;
    const { awaited } = this.#injector;
    const doing = awaited === null ? this.#doing : `waiting for ${printable(awaited)}`;
    const head = `${this.#timeText()}  ${doing} ...`;
    const last = fleet.timeline.at(-2);
    if (last === undefined || fleet.total('sent') === 0) return head;
    const total = `${countText(fleet.total('acknowledged'))} acknowledged`;
    if (fleet.perSecond === 0) return `${head} ${total}, ${countText(fleet.total('owed'))} to come`;
    const rate = countText(Math.round(last.perSecond('acknowledgedCount')));
    const p99Ms = last.latencyMs(0.99);
    return `${head} ${rate}/s, ${p99Ms === null ? '' : `p99 ${durationText(p99Ms)}, `}${total}`;
  }

  #timeText(): string {
    const seconds = Math.floor(this.#fleet.nowMs / SECOND_MS);
    return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`.padStart(6);
  }

  #say(text: string, style: Style = 'plain'): void {
    const { environment, output, paint } = this.#invocation;
    this.#progress.erase();
    for (const line of text.split('\n').map(printable)) {
      if (output === 'json') environment.stderr.write(`${this.#timeText()}  ${line}\n`);
      else environment.stdout.write(`${paint(this.#timeText(), 'dim')}  ${paint(line, style)}\n`);
    }
  }
}
