/** Look-ups of old messages. Another thread reads their pages first, so that a cold disk does not hold the event loop. */
import type { PhysicalOffset } from '../../../../base/units.ts';
import { isHeld, type StoredMessage } from '../../../../protocol/message/message-record.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { binaryOf, indexedKey } from '../../../../store/state/kv/key-codec.ts';
import { ViewRevoked } from '../../../../store/state/kv/kv-store.ts';
import { LeadershipLost } from '../../../common/leadership-lost.ts';
import type { Slices } from '../../../common/slices.ts';

/** A look-up takes several turns of the event loop, which are long under load. This many topics share them. */
export const TOPICS_PER_TURN = 32;

interface KeyPage {
  readonly topic: string;
  readonly key: string;
  readonly countMax: number;
  /** Requires `warmOffset`. */
  readonly before?: PhysicalOffset | null;
}

/** As `state.findByKey`. A topic that does not exist has no messages. @throws LeadershipLost */
export async function readKeyPage(
  state: DerivedState,
  { topic, key, countMax, before = null }: KeyPage,
  slices?: Slices,
): Promise<readonly PhysicalOffset[]> {
  if (state.topic(topic) === null) return [];
  const term = indexedKey(binaryOf(key));
  await untilWarm(state.tables.keys.warm(state.topicNumber(topic), term, countMax, before));
  while (slices?.isOver) await slices.pause();
  return state.topic(topic) === null ? [] : state.findByKey(topic, key, countMax, before);
}

/** As `state.offsetStoredAfter`. @throws LeadershipLost */
export async function readOffsetAfter(
  state: DerivedState,
  atMs: number,
): Promise<PhysicalOffset | null> {
  const { messageList } = state.tables;
  if (atMs >= messageList.newestStoreTimestampMs) return null;
  await untilWarm(messageList.warmSearch((each) => messageList.storeTimestampMs(each) > atMs));
  return state.offsetStoredAfter(atMs);
}

/** @throws LeadershipLost */
export function warmOffset(
  { tables: { messageList } }: DerivedState,
  offset: PhysicalOffset,
): Promise<void> {
  return untilWarm(messageList.warmSearch((each) => messageList.physicalOffset(each) >= offset));
}

/** Warms the row that says what has become of a message: its hold, or its unit in the queue. @throws LeadershipLost */
export async function warmStanding(state: DerivedState, message: StoredMessage): Promise<void> {
  const { physicalOffset, queueId, queueOffset, topic } = message;
  if (state.topic(topic) === null) return;
  if (isHeld(message)) return warmHold(state, topic, physicalOffset);
  await untilWarm(state.tables.queues.dense.warm(state.topicNumber(topic), queueId, queueOffset));
}

/** @throws LeadershipLost */
export function warmHold(
  state: DerivedState,
  topic: string,
  holdId: PhysicalOffset,
): Promise<void> {
  return untilWarm(state.tables.holds.warm(state.topicNumber(topic), holdId));
}

/** @throws LeadershipLost if the database was closed or replaced meanwhile, so that the call is repeated */
async function untilWarm(warming: Promise<void>): Promise<void> {
  try {
    await warming;
  } catch (error) {
    throw error instanceof ViewRevoked ? new LeadershipLost() : error;
  }
}
