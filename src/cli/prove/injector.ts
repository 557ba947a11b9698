/**
 * Causes one fault, or waits for a person to, and measures it until the cluster is healthy again. A fault counts only if it
 * was seen: in the nodes' own reports, or for another server in the load.
 */
import { SECOND_MS } from '../../base/durations.ts';
import { stateOf } from '../../client/node-state.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import {
  type Break,
  type Breaker,
  breakText,
  type Fault,
  type FaultRecord,
  faultName,
  type Victim,
} from './faults/fault.ts';
import type { Fleet, Window } from './load/fleet.ts';
import type { NodeView, OwnCluster } from './own-cluster.ts';
import type { ProvePlan } from './plan.ts';

/** The load must flow for this long before and after a fault. */
const STEADY_MS = SECOND_MS;
const FLOWING_SHARE_MIN = 0.5;
/** A fault that is not visible at the end of its hold gets this much longer. */
const NOTICE_MS_MAX = 10_000;

export interface Stage {
  readonly plan: ProvePlan;
  readonly fleet: Fleet;
  /** null for another server, which has only `machines`. */
  readonly cluster: OwnCluster | null;
  readonly machines: readonly string[];
  readonly breaker: Breaker | null;
  say(text: string): void;
}

/** The run cannot go on, and can at best be inconclusive. */
export class GivenUp extends Error {
  override readonly name = 'GivenUp';
}

/** @param rotation chooses among broker groups, followers and machines */
export function victimsOf(
  { action, whom }: Fault,
  views: readonly NodeView[],
  { breaker, rotation }: { readonly breaker: Breaker | null; readonly rotation: number },
): readonly NodeView[] {
  const live = views.filter(({ state }) => state !== 'unreachable');
  if (whom === 'all') return live;
  const choice = live.filter(({ isLeader }) => isLeader === (whom === 'leader'));
  const chosen = choice[rotation % choice.length];
  if (chosen === undefined) return [];
  const hitsMachine = action !== 'transfer' && breaker?.hitsMachine(action) === true;
  return hitsMachine ? live.filter(({ host }) => host === chosen.host) : [chosen];
}

export class Injector {
  readonly records: FaultRecord[] = [];
  /** What the run waits for now, for the progress line. */
  awaited: string | null = null;
  readonly #stage: Stage;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  /** Waits until the nodes are ready and the load flows. @throws GivenUp */
  async untilHealthy(): Promise<void> {
    const { cluster, fleet, plan } = this.#stage;
    const endMs = fleet.nowMs + plan.patienceMs;
    try {
      for (;;) {
        const unwell = cluster?.unwell(await cluster.look()) ?? [];
        if (unwell.length > 0) await fleet.wait();
        const states = unwell.map(({ node, state }) => `${node}: ${state}`).join(', ');
        const why = states || stallOf(await fleet.measure(STEADY_MS), fleet.lastError);
        if (why === null) return;
        this.awaited = `health: ${why}`;
        if (fleet.nowMs < endMs) continue;
        throw new GivenUp(
          `the cluster was not healthy within ${plan.patienceMs / SECOND_MS} s (${why})`,
        );
      }
    } finally {
      this.awaited = null;
    }
  }

  /** @throws GivenUp */
  async cause(fault: Fault, rotation: number): Promise<void> {
    const { breaker, cluster, machines, plan } = this.#stage;
    const { action, whom } = fault;
    const views =
      cluster === null ? [] : victimsOf(fault, await cluster.look(), { breaker, rotation });
    const hosts = machines.filter((_, at) => whom === 'all' || at === rotation % machines.length);
    const victims =
      cluster === null ? hosts.map((host) => ({ node: host, host, group: '' })) : views;
    const [first] = victims;
    if (first === undefined) throw new GivenUp(`there was no ${whom} for ${faultName(fault)}`);
    const targets = victims.map(({ node }) => node);
    const about = { name: faultName(fault), targets };
    if (action === 'transfer') {
      const what = `transfer the leadership from ${first.node}`;
      return this.#measured({ ...about, what }, () => this.#transfer(first));
    }
    await this.#requireRestorable(action, victims);
    if (whom !== 'all' && !plan.allowed.includes('no-quorum')) {
      const stopped = (await cluster?.stoppedWithout(victims)) ?? [];
      if (stopped.length > 0)
        throw new GivenUp(`${about.name} would have stopped ${stopped.join(', ')}`);
    }
    const role = cluster === null || whom === 'all' ? '' : ` (${whom})`;
    const names = victims.length > 1 && whom !== 'all' ? first.host : targets.join(', ');
    const what = breakText(action, names + role);
    return this.#measured({ ...about, what }, (window) =>
      this.#break(action, victims, views, window),
    );
  }

  /** @returns false if nothing happened until `endMs` @throws GivenUp */
  async watch(endMs: number): Promise<boolean> {
    const { cluster, fleet } = this.#stage;
    // A fault is noticed late, so it is measured from the last look but one.
    let earlier = fleet.open();
    while (fleet.nowMs < endMs) {
      const window = fleet.open();
      await fleet.wait();
      const away = cluster?.unwell(await cluster.look()).filter(isAway) ?? [];
      if (cluster === null ? isTroubled(earlier) : away.length > 0) {
        const targets = away.map(({ node }) => node);
        const what = `noticed: ${cluster === null ? 'sends fail' : `${targets.join(', ')} went away`}`;
        fleet.close(window);
        const hint = async () => void this.#stage.say('  bring it back when you like');
        await this.#measured({ name: 'watched', targets, what }, hint, earlier);
        return true;
      }
      fleet.close(earlier);
      earlier = window;
    }
    fleet.close(earlier);
    return false;
  }

  /** @throws GivenUp */
  async #requireRestorable(action: Break, victims: readonly Victim[]): Promise<void> {
    const { breaker, fleet } = this.#stage;
    const failure = await this.#awaiting(
      'the restore command, as a trial',
      breaker?.rehearse(action, victims),
    );
    if (failure)
      throw new GivenUp(`the fault was not caused, because it could not be undone: ${failure}`);
    // Ends the run after a Ctrl-C during the trial.
    await fleet.wait();
  }

  async #awaiting<T>(what: string, work: Promise<T> | undefined): Promise<T | undefined> {
    this.awaited = what;
    try {
      return await work;
    } finally {
      this.awaited = null;
    }
  }

  /** @param act resolves to a doubt that the fault happened */
  async #measured(
    about: Pick<FaultRecord, 'name' | 'what' | 'targets'>,
    act: (window: Window) => Promise<string | undefined | (() => Promise<string | undefined>)>,
    window = this.#stage.fleet.open(),
  ): Promise<void> {
    const { fleet, say } = this.#stage;
    say(about.what);
    let doubt: string | null = 'the run ended before the cluster had recovered';
    try {
      const outcome = await act(window);
      await this.untilHealthy();
      doubt = (typeof outcome === 'function' ? await outcome() : outcome) ?? null;
    } finally {
      const { beginMs, endMs, sample } = fleet.close(window);
      const measures = { gapMs: sample.gapMs, slowestSendMs: window.latencyMs(1), doubt };
      const recoveredMs = Math.max(beginMs, endMs - STEADY_MS);
      this.records.push({ ...about, ...measures, beginMs, endMs: recoveredMs });
    }
  }

  async #transfer({ group, node }: Victim): Promise<string | undefined> {
    const { cluster } = this.#stage;
    const ended = await cluster?.run('member', 'transfer', '--yes', `--broker-group=${group}`);
    if (ended?.exit !== CLI_EXIT.ok) return `the transfer failed: ${ended?.stderr.trim()}`;
    const leader = (await cluster?.look())?.find((view) => view.isLeader && view.group === group);
    return leader?.node === node ? `${node} still leads` : undefined;
  }

  async #break(
    action: Break,
    victims: readonly Victim[],
    views: readonly NodeView[],
    window: Window,
  ) {
    const { breaker, cluster, fleet, plan } = this.#stage;
    if (breaker === null) throw new GivenUp(`nothing can ${action} a node`);
    const bootCounts = () => Promise.all(views.map(async (view) => cluster?.bootCountOf(view)));
    const bootsBefore = await bootCounts();
    const unseen = new Set(victims.map(keyOf));
    const stop = new AbortController();
    let appliedAtMs = Infinity;
    // A command that cuts its own connection may fail or hang, so only the effect counts.
    const applying = breaker.apply(action, victims, stop.signal).finally(() => {
      appliedAtMs = fleet.nowMs;
    });
    const applied = Promise.allSettled([applying]);
    try {
      let seenAtMs = Infinity;
      const endMs = () => Math.min(seenAtMs, appliedAtMs + NOTICE_MS_MAX) + plan.holdMs;
      while (fleet.nowMs < endMs()) {
        await fleet.wait();
        if (unseen.size === 0) continue;
        for (const view of (await cluster?.look()) ?? [])
          if (isAway(view)) unseen.delete(keyOf(view));
        // If all machines are hit, a retry is not enough: the sends must stop.
        const isFelt = victims.length > 1 ? window.sample.gapMs > STEADY_MS : isTroubled(window);
        if (cluster === null && isFelt) unseen.clear();
        if (unseen.size === 0) seenAtMs = Math.min(appliedAtMs, fleet.nowMs);
      }
    } finally {
      stop.abort();
      await applied;
      const failure = await this.#awaiting(
        'the restore command to succeed',
        breaker.restore(action, victims),
      );
      if (failure) this.#stage.say(`  not restored: ${failure}`);
    }
    const failure = await applying;
    return async (): Promise<string | undefined> => {
      const boots = await bootCounts();
      const isRestart = cluster !== null && (action === 'kill' || action === 'power-cut');
      const spared = victims.filter((victim, at) =>
        isRestart ? !((boots[at] ?? 0) > (bootsBefore[at] ?? Infinity)) : unseen.has(keyOf(victim)),
      );
      if (spared.length === 0) return undefined;
      const names = spared.map(({ node }) => node).join(', ');
      const sign = isRestart ? `${names} did not restart` : `${names} never stopped answering`;
      return `${cluster === null ? 'no send was disturbed' : sign}${failure === null ? '' : `; ${failure}`}`;
    };
  }
}

function keyOf({ group, node }: Victim): string {
  return `${group} ${node}`;
}

/** It is silent, or cut off from its peers. */
function isAway({ status }: NodeView): boolean {
  return status.report === null || stateOf(status, null) === 'no leader';
}

function isTroubled({ sample }: Window): boolean {
  return sample.troubleCount > 0 || sample.gapMs > STEADY_MS;
}

/** @returns why the load does not flow; null if it does */
function stallOf({ sample }: Window, lastError: string | null): string | null {
  const { acknowledgedCount, deliveryCount, dueCount, gapMs, troubleCount } = sample;
  if (troubleCount > 0) return `sends fail or are slow${lastError ? `: ${lastError}` : ''}`;
  if (gapMs > STEADY_MS) return 'sends pause for over a second';
  if (acknowledgedCount <= FLOWING_SHARE_MIN * dueCount)
    return `${acknowledgedCount} of ${Math.round(dueCount)} due sends are acknowledged; lower --rate`;
  return deliveryCount > 0 ? null : 'the consumers receive nothing';
}
