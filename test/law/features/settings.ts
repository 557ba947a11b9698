/** Each node has settings of its own that would lose or refuse messages. The cluster's recorded ones must overrule them. */
import { Settings } from '../../../src/broker/group/core/metadata/settings.ts';
import {
  CLUSTER_SETTINGS,
  type OwnSettings,
  rowsOfValues,
} from '../../../src/protocol/cluster-settings.ts';
import type { Feature, Stage } from './feature.ts';

const HOUR_MS = 3_600_000;
const STRAY_AGES_MS = [3_000, 8_000, 20_000];

/** An operator's changes follow each other, so that the last one has the latest limits. */
const lastChanges = new WeakMap<Stage['cluster'], Promise<void>>();

/** Records the limits of retention that the run has now. Without the feature, the nodes' own settings have them. */
export function recordRetention(stage: Stage): Promise<void> {
  if (!stage.has(UNEQUAL_SETTINGS.name)) return Promise.resolve();
  const { cluster } = stage;
  cluster.recordsRetention = true;
  const change = (lastChanges.get(cluster) ?? Promise.resolve()).then(() =>
    record(stage, {
      'retention-hours': (cluster.retention.ageMsMax ?? 0) / HOUR_MS,
      'retention-bytes': cluster.retention.sizeBytesMax ?? 0,
    }),
  );
  lastChanges.set(cluster, change);
  return change;
}

async function record({ operator }: Stage, values: OwnSettings): Promise<void> {
  for (const row of rowsOfValues(values)) {
    await operator.ask({ kind: 'settingPut', ...row, isDryRun: false });
  }
}

export const UNEQUAL_SETTINGS: Feature = {
  name: 'unequal settings',
  perMinute: 'once',
  act: async (stage) => {
    const { cluster, ledger, random } = stage;
    await recordRetention(stage);
    await record(stage, {
      'delay-days-max': CLUSTER_SETTINGS['delay-days-max'].standard,
      'topics-max': CLUSTER_SETTINGS['topics-max'].standard,
    });
    let count = 0;
    for (const { memberIds, options } of cluster.groups) {
      const { recorded } = new Settings(options.log.state);
      for (const nodeId of memberIds) {
        const stray: OwnSettings = {
          'retention-hours': random.pick(STRAY_AGES_MS) / HOUR_MS,
          'delay-days-max': 0,
          'topics-max': 1,
        };
        // A group that has only just started may not have its copy yet.
        if (rowsOfValues(stray).some(({ key }) => recorded[key] === undefined)) continue;
        cluster.machine(nodeId).straySettings = stray;
        ledger.tell(null, `${nodeId} has settings of its own`);
        count++;
      }
    }
    return count > 0;
  },
};
