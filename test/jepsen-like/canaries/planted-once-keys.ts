/** The filter of once keys denies every key. */
import { OnceKeys as Original } from '../../../src/store/state/tables/messages/once-keys.ts';

export * from '../../../src/store/state/tables/messages/once-keys.ts';

const isPlanted = process.env['MQ_RAFT_CANARY'] === 'keys-forgotten';

export class OnceKeys extends Original {
  override mayHave(topicNumber: number, key: string): boolean {
    return !isPlanted && super.mayHave(topicNumber, key);
  }
}
