/** An operator who has agreed to every feature, in a group without administration. */
import { LogIndex } from '../../src/base/units.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import type { StackWorld } from './stack-world.ts';

const PAUSE_MS = 50;

export async function raiseLevel(world: StackWorld): Promise<void> {
  for (;;) {
    await world.sleep(PAUSE_MS);
    for (const { running } of world.nodes) {
      const { replica, state } = running ?? {};
      if (replica == null || state == null || replica.leadership() === null) continue;
      const level = state.featureLevelMax;
      if (state.featureLevel >= level) return;
      const records = encodeCommandRecord({
        kind: 'admin',
        line: { atMs: 1, actor: 'ops', action: 'features', phase: 'done', ...NOTHING },
        deed: { kind: 'setFeatureLevel', level },
      });
      void replica.propose({ records, messageRecordAt: [] });
    }
  }
}

const NOTHING = { planHash: '', configIndex: LogIndex(0), details: '' };
