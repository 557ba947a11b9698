/** The command line before broker groups with standbys: real replicas and administration, each group on its own clock. */
import type { TestContext } from 'node:test';
import { NodeId } from '../../src/base/units.ts';
import { runCli } from '../../src/cli/main.ts';
import { BrokerCallFailure } from '../../src/client/broker-call-client.ts';
import { MAIN, openStandbyScene, type StandbyScene } from '../admin/standby-scene.ts';
import { aGroupRoute } from './memory-cluster.ts';
import { MemoryTerminal, reportOf } from './memory-environment.ts';

const STEP_MS = 50;
const RUN_MS_MAX = 120_000;

export class StandbyGroups {
  /** Broker groups `b0`, `b1` and so on. */
  readonly scenes: readonly StandbyScene[];
  /** What the operator types. */
  answers: string[] | null = null;
  /** Runs between two steps of the clocks, in place of a program. */
  onCommand: (words: readonly string[]) => Promise<void> = async () => {};

  private constructor(scenes: readonly StandbyScene[]) {
    this.scenes = scenes;
  }

  static async open(t: TestContext, ...standbys: readonly (readonly NodeId[])[]) {
    const scenes: StandbyScene[] = [];
    for (const each of standbys) scenes.push(await openStandbyScene([...each]));
    t.after(() => Promise.all(scenes.map(({ close }) => close())));
    return new StandbyGroups(scenes);
  }

  async run(...args: readonly string[]) {
    const terminal = this.#terminal();
    const commands: (() => Promise<void>)[] = [];
    const runCommand = (words: readonly string[]) =>
      new Promise<null>((resolve) => {
        commands.push(() => this.onCommand(words).then(() => resolve(null)));
      });
    let isOver = false;
    const running = runCli(args, { ...terminal.environment(), runCommand }).finally(() => {
      isOver = true;
    });
    while (!isOver) {
      if (terminal.clock.monotonicMs() > RUN_MS_MAX) terminal.interruptNow();
      await commands.shift()?.();
      for (const { group } of this.scenes) await group.pass(STEP_MS);
      await terminal.clock.advanceSettling(STEP_MS);
    }
    const { stdout, stderr } = terminal;
    return { exit: await running, text: (stdout.text + stderr.text).replace(/\s+/g, ' ') };
  }

  #terminal(): MemoryTerminal {
    const terminal = new MemoryTerminal((_, address) => reportOf(address));
    terminal.answers = this.answers;
    terminal.nameServers[0]!.routesNow = this.scenes.map(({ group }, at) => {
      const nodeIds = new Set([...MAIN, ...group.running.keys()]);
      return aGroupRoute(
        [...nodeIds].map((nodeId) => `${nodeId}-${at}`),
        { group: `b${at}` },
      );
    });
    terminal.cluster.answerAdmin = (call, address) => {
      // The addresses in a membership are the same in all groups, and lead to the first.
      const [nodeId = '', at = '0'] = address.slice(0, address.indexOf(':')).split('-');
      const admin = this.scenes[Number(at)]?.admins.admins.get(NodeId(nodeId));
      if (admin === undefined) throw new BrokerCallFailure('unreachable', `${address} is down`);
      return admin.answer(call, terminal.interrupt.signal);
    };
    return terminal;
  }
}
