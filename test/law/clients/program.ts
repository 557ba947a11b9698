/** A client process. Once it is killed none of its waits ends, so its code needs no checks for that. */

import type { NodeId } from '../../../src/base/units.ts';
import type { Credentials } from '../../../src/protocol/security/signature.ts';
import type { Delivery, Fault } from '../model/facts.ts';
import type { Server } from '../world/cluster.ts';
import type { Link } from '../world/link.ts';
import { clientPeriodMs, type World } from '../world/world.ts';

/** Longer than clients wait for most answers, and than the time until a transaction is checked. */
const FREEZE_MS = [3_500, 8_000];
const ASSIGNMENT_MS = 10_000;
/** The threads of a suspended program go on in any order. */
const WAKE_MS_MAX = 50;

export const ACCESS_CONTROL = 'access control';
export const APPLICATION: Credentials = { user: 'app', secret: 'secret of all applications' };

export class Program {
  readonly world: World;
  readonly host: string;
  readonly clientId: string;
  /** null: it does not sign. */
  readonly credentials: Credentials | null;
  isAlive = true;
  /** The next answer to it is lost with its connection, or comes too late. */
  mishap: 'cut' | 'freeze' | null = null;
  /** Called when a pull has found messages, before the client looks at them. */
  beforeMessages: (() => void) | null = null;
  onSuspend: (() => void) | null = null;
  /** Called when a broker writes an answer to it. */
  onAnswer: (() => void) | null = null;
  /** Its application goes back by so many messages in each queue. null: it cannot. */
  seekBack: ((count: number) => void) | null = null;
  /** The attempt ids of polls that a push consumer does not repeat, as when its node has left the assignments. */
  readonly abandoned = new Set<string>();
  /** The deliveries that it has asked to make dead letters, and has no final answer about. */
  readonly givingUp = new Set<Delivery>();
  /** Wall times at which it lost a connection and lived on. A broker cannot tell that from its death. */
  readonly cutsAtMs: number[] = [];
  readonly #links = new Set<Link>();
  /** While it is suspended: the timers that are due. */
  #overdue: (() => void)[] | null = null;
  #suspension: Fault | null = null;

  /** @param instance a broadcasting client keeps it across restarts, because it names the file of its offsets */
  constructor(
    world: World,
    host: string,
    credentials = APPLICATION,
    instance = String(world.timeline.monotonicMs()),
  ) {
    this.credentials = world.has(ACCESS_CONTROL) ? credentials : null;
    this.world = world;
    this.host = host;
    this.clientId = `${host}@${instance}`;
    world.programs.add(this);
  }

  get nowMs(): number {
    return this.world.timeline.monotonicMs();
  }

  get isSuspended(): boolean {
    return this.#overdue !== null;
  }

  /** For a period that the application can set. */
  periodMs(defaultMs: number): number {
    return clientPeriodMs(this.world, defaultMs);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve));
  }

  after(ms: number, act: () => void) {
    return this.world.timeline.setTimer(ms, () => {
      if (this.#overdue !== null) this.#overdue.push(act);
      else if (this.isAlive) act();
    });
  }

  /** Now, and again after each pause. */
  every(pauseMs: number, work: () => Promise<unknown>): void {
    this.world.spawn(async () => {
      for (;;) {
        await work();
        await this.sleep(pauseMs);
      }
    });
  }

  /**
   * Repeats `work` for each name while it is among `names`, which are looked up again as routes are.
   */
  forEach(names: () => Promise<readonly string[]>, work: (name: string) => Promise<unknown>): void {
    const { spawn } = this.world;
    const running = new Set<string>();
    let wanted: readonly string[] = [];
    this.every(this.periodMs(ASSIGNMENT_MS), async () => {
      wanted = await names();
      for (const name of wanted.filter((each) => !running.has(each))) {
        running.add(name);
        spawn(async () => {
          for (; wanted.includes(name); await this.sleep(1)) await work(name);
          running.delete(name);
        });
      }
    });
  }

  /** null: the node is down. */
  connect(nodeId: NodeId): { readonly node: Server; readonly link: Link } | null {
    const node = this.world.network.node(nodeId);
    if (node === undefined || !this.isAlive || this.#overdue !== null) return null;
    const link = node.accept();
    this.#links.add(link);
    link.onCut(() => {
      this.#links.delete(link);
      if (this.isAlive) this.cutsAtMs.push(this.world.timeline.wallMs());
    });
    link.beforeAnswer = () => this.#befall(link);
    return { node, link };
  }

  /** @returns resolves when the request or answer of this name may arrive; null: it is not held */
  hold(port: 'request' | 'answer', name: string | number): Promise<void> | null {
    return this.world.network.waits?.hold(port, () => String(name)) ?? null;
  }

  /** As a machine that sleeps: it loses its connections, and keeps its memory. */
  suspend(): void {
    this.onSuspend?.();
    this.#overdue = [];
    this.#suspension = { host: this.host, fromMs: this.nowMs, untilMs: Infinity };
    this.world.ledger.faults.push(this.#suspension);
    for (const link of this.#links) link.cut();
  }

  resume(): void {
    const overdue = this.#overdue ?? [];
    this.#overdue = null;
    if (this.#suspension !== null) this.#suspension.untilMs = this.nowMs;
    for (const act of overdue) this.after(this.world.random.below(WAKE_MS_MAX), act);
  }

  kill(): void {
    this.isAlive = false;
    this.world.programs.delete(this);
    for (const link of this.#links) link.cut();
  }

  #befall(link: Link): void {
    const { mishap, world } = this;
    this.onAnswer?.();
    this.mishap = null;
    if (mishap === null || world.isCalm) return;
    world.saw(`answer ${mishap}`);
    world.ledger.tell(null, `a connection of ${this.host} is hit: ${mishap}`);
    world.ledger.faults.push({ host: this.host, fromMs: this.nowMs, untilMs: this.nowMs });
    if (mishap === 'cut') link.cut();
    else link.freeze(world.random.pick(FREEZE_MS));
  }
}
