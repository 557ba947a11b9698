/**
 * Which front processes of the broker group serve, for the renewal of deliveries. The nodes are asked only after a scan
 * that met a delivery of a front, and their answers hold for the next scan alone.
 */
import { nodeOfFrontRelay } from '../../common/front-requests.ts';
import type { GroupContext } from '../context.ts';
import { runInBackground } from '../leader/background.ts';

type Context = Pick<GroupContext, 'askFront' | 'nodes'>;

export class LiveFronts {
  readonly #context: Context;
  #relays = new Set<string>();
  #isWanted = false;

  constructor(context: Context) {
    this.#context = context;
  }

  has(relay: string): boolean {
    this.#isWanted ||= nodeOfFrontRelay(relay) !== null;
    return this.#relays.has(relay);
  }

  endScan(): void {
    const relays = new Set<string>();
    this.#relays = relays;
    if (!this.#isWanted) return;
    this.#isWanted = false;
    const { askFront, nodes } = this.#context;
    const request = { kind: 'frontRelays' } as const;
    for (const asked of [
      askFront(request),
      ...nodes.others().map((to) => nodes.ask(to, request)),
    ]) {
      runInBackground(async () => {
        for (const relay of (await asked)?.relays ?? []) relays.add(relay);
      });
    }
  }
}
