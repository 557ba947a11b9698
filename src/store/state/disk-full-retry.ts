/** Repeats a commit of derived state until the disk has room for it (H10). */
import type { Clock } from '../../io/clock.ts';
import { isOutOfSpace } from '../../io/disk.ts';
import { pause } from '../../io/pause.ts';
import type { KvChanges, KvStore } from './kv/kv-store.ts';
import { NO_ROOM_RETRY_MS } from './limits.ts';

export interface RoomWait {
  readonly clock: Clock;
  /** Aborted when this process stops: the next one replays what is not committed. */
  readonly stopping: AbortSignal;
}

interface CommitOptions {
  readonly store: KvStore;
  readonly roomWait: RoomWait | null;
  readonly onCommitWaits: () => void;
}

/** @returns false if the process stops while the commit waits for room */
export async function commitWithRoom(options: CommitOptions, changes: KvChanges): Promise<boolean> {
  const { store, roomWait, onCommitWaits } = options;
  for (let attempt = 1; ; attempt++) {
    try {
      await store.commit(changes);
      return true;
    } catch (error) {
      if (roomWait === null || !isOutOfSpace(error)) throw error;
      if (attempt === 1) onCommitWaits();
      if (!(await pause(roomWait.clock, NO_ROOM_RETRY_MS, roomWait.stopping))) return false;
    }
  }
}
