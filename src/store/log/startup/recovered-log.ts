/**
 * The result of start-up. Its lists describe every recent entry and are needed only to build the Raft core, so they
 * are released afterwards.
 */
import { assert } from '../../../base/assert.ts';
import type { LogIndex } from '../../../base/units.ts';
import type { HardState } from '../../../raft/effects.ts';
import type { EntryDesc, LogOutline } from '../../../raft/entry.ts';
import type { LoggedMembership } from '../../../raft/membership.ts';
import type { LogBase, RecoveredLog } from '../commit-log.ts';

export class RecoveredOnce implements RecoveredLog {
  readonly hardState: HardState;
  readonly base: LogBase;
  readonly outline: LogOutline;
  readonly provenCommitIndex: LogIndex;
  readonly bootCount: number;
  readonly bootIds: readonly string[];
  readonly tornBytes: number;
  readonly hasTornTail: boolean;
  /** null once the lists are released. */
  #lists: Pick<RecoveredLog, 'entries' | 'memberships'> | null;

  constructor(found: RecoveredLog) {
    const { entries, memberships } = found;
    this.hardState = found.hardState;
    this.base = found.base;
    this.outline = found.outline;
    this.provenCommitIndex = found.provenCommitIndex;
    this.bootCount = found.bootCount;
    this.bootIds = found.bootIds;
    this.tornBytes = found.tornBytes;
    this.hasTornTail = found.hasTornTail;
    this.#lists = { entries, memberships };
  }

  get entries(): readonly EntryDesc[] {
    return this.#held.entries;
  }

  get memberships(): readonly LoggedMembership[] {
    return this.#held.memberships;
  }

  release(): void {
    this.#lists = null;
  }

  get #held(): Pick<RecoveredLog, 'entries' | 'memberships'> {
    assert(this.#lists !== null, 'entries of start-up are asked for before they are released');
    return this.#lists;
  }
}
