/**
 * Tells consumers that they have lost a lite topic to another one of their group, at whichever node they are connected.
 * One that is not reached goes on naming the topic, and is told again when it does.
 */
import type { LiteLostRequest } from '../../common/broker-api.ts';
import type { GroupNodes } from '../../group/leader/group-nodes.ts';
import { decided, type Handlers } from '../../group/leader/handlers.ts';

/** @returns false when the client is not there */
export type LiteLoser = (loss: LiteLostRequest) => boolean;

export class LiteLosses {
  readonly #losers: LiteLoser[] = [];

  /** For endpoints to say who is at this node. */
  add(loser: LiteLoser): void {
    this.#losers.push(loser);
  }

  tellHere(loss: LiteLostRequest): boolean {
    return this.#losers.some((loser) => loser(loss));
  }

  async tell(nodes: GroupNodes, loss: LiteLostRequest): Promise<void> {
    if (this.tellHere(loss)) return;
    await Promise.all(nodes.others().map((node) => nodes.ask(node, loss)));
  }

  handlers(): Handlers<'liteLost'> {
    return {
      liteLost: decided((loss) => ({ kind: 'liteLossTold', isTold: this.tellHere(loss) })),
    };
  }
}
