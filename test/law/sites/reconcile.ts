/** `site reconcile` with the production code, on the disks of a lost site or a lost broker group. */
import { type AssessedItem, reconcileBranches } from '../../../src/cli/site/reconcile/run.ts';
import { MESSAGE_PROPERTY } from '../../../src/protocol/message/message-properties.ts';
import type { StoredMessage } from '../../../src/protocol/message/message-record.ts';
import type { StoredEntry } from '../../../src/store/log/commit-log.ts';
import type { LastState } from '../../../src/store/offline/reconcile/last-state.ts';
import { lostBranchesOf } from '../../../src/store/offline/reconcile/lost-branches.ts';
import { type OldLog, readOldLog } from '../../../src/store/offline/reconcile/old-log.ts';
import { SurvivingHistory } from '../../../src/store/offline/reconcile/surviving-history.ts';
import { MemoryDisk } from '../../memory/memory-disk.ts';
import { MemoryKvStore } from '../../memory/memory-kv-store.ts';
import { writeOldDirectory } from '../../store/old-directory.ts';
import { createBundleTopic } from '../features/bundles.ts';
import type { Stage } from '../features/feature.ts';
import { judgeResentLetter } from '../model/letters.ts';
import { originTopicOf, sendOf } from '../witness.ts';
import { CLUSTER_NAME } from '../world/names.ts';
import { patience } from '../world/patience.ts';
import { TOPICS } from '../world/world.ts';
import { noteResent } from './loss.ts';

/** Between two runs of `site reconcile`. Each reads the old disks again. */
const RERUN_PAUSE_MS = { first: 2_000, last: 60_000 };

interface Owner {
  readonly groupId: string;
  /** It is asked instead, if the broker group was declared lost. */
  readonly heir?: string;
}

export interface OldDisks extends Owner {
  readonly disk: MemoryDisk;
  readonly signal: AbortSignal;
  readonly history: SurvivingHistory;
  readonly logs: readonly OldLog[];
}

export async function readDisks(
  { operator }: Stage,
  owner: Owner,
  disks: readonly (readonly StoredEntry[])[],
): Promise<OldDisks> {
  const { groupId, heir } = owner;
  const [disk, { signal }] = [new MemoryDisk(), new AbortController()];
  const names = { clusterId: CLUSTER_NAME, groupId, nodeId: 'old' };
  const request = { kind: 'termHistory', ...(heir && { lostGroup: groupId }) } as const;
  const history = new SurvivingHistory(known(await operator.ask(request, heir ?? groupId)));
  const logs = [];
  for (const [at, entries] of disks.entries()) {
    await writeOldDirectory(disk, { ...names, directory: `/${at}`, entries });
    logs.push(await readOldLog({ disk, directory: `/${at}`, signal }, history));
  }
  return { ...owner, disk, signal, history, logs };
}

/** `site reconcile --resend --into-new-topics`, until nothing is refused but for a missing disk or a key with other contents. */
export async function reconcile(
  stage: Stage,
  { disk, groupId, heir, history, logs, signal }: OldDisks,
  { last, mayLackRecalls = false }: { last?: LastState; mayLackRecalls?: boolean } = {},
): Promise<readonly AssessedItem[]> {
  const { ledger, operator, timeline } = stage;
  const of = heir !== undefined && { lostGroup: groupId };
  const goOn = patience(timeline);
  for (let pauseMs = RERUN_PAUSE_MS.first; ; pauseMs = Math.min(2 * pauseMs, RERUN_PAUSE_MS.last)) {
    const [items, fromMs] = [[] as AssessedItem[], ledger.nowMs()];
    await reconcileBranches(lostBranchesOf(logs, history), {
      disk,
      signal,
      last,
      scratch: new MemoryKvStore(),
      isResending: true,
      allowsNewTopics: true,
      mayLackRecalls,
      ask: async (request) =>
        known(await operator.ask({ ...request, ...of }, heir ?? groupId)).outcomes,
      onItem: async (item) => void items.push(item),
    });
    for (const item of items) {
      if (item.kind === 'unreadable') continue;
      stage.saw(`listed ${item.kind === 'message' ? item.found.form : item.kind}`);
      if (!item.isCommitted) stage.saw('listed unknown');
      if (item.kind !== 'message') continue;
      stage.saw(`state ${item.state}`);
      stage.saw(`role ${item.found.role}`);
      if (item.state !== 'consumed') noteResent(ledger, groupId, item);
      if (item.state === 'resent') judgeIfLetter(stage, item.found.message, fromMs);
    }
    const [refused] = items.flatMap((item) =>
      item.kind === 'message' && item.state === 'refused' && !item.reason.includes('ONCE_CONFLICT')
        ? item
        : [],
    );
    if (mayLackRecalls || refused === undefined) return items;
    goOn(`${groupId} still refuses the lost message of entry ${refused.index}: ${refused.reason}`);
    const missing = TOPICS.find((topic) => refused.reason.includes(`"${topic}" does not exist`));
    if (missing !== undefined) await createMissing(stage, missing);
    const ofBundles = /"(%BUNDLE%\w+)" does not exist/.exec(refused.reason)?.[1];
    if (ofBundles !== undefined) await createBundleTopic(stage, ofBundles);
    await timeline.sleep(pauseMs);
  }
}

function judgeIfLetter({ ledger }: Stage, letter: StoredMessage, fromMs: number): void {
  const send = sendOf(ledger, letter, originTopicOf(letter));
  const resent = {
    bornMs: letter.bornTimestampMs,
    death: letter.properties.get(MESSAGE_PROPERTY.death),
  };
  if (send !== null && resent.death !== undefined) judgeResentLetter(ledger, send, resent, fromMs);
}

/** A topic that clients have created may have more queues than the operator first asked for, and cannot get fewer. */
async function createMissing({ operator }: Stage, topic: string): Promise<void> {
  const elsewhere = await operator.ask({ kind: 'topicDescribe', topic });
  await operator.extendTopic(topic, elsewhere?.topic.queueCount);
}

export function known<Answer>(answer: Answer | null): Answer {
  if (answer === null) throw new Error('A request of the operator was refused');
  return answer;
}
