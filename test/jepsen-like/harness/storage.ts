/** How the brokers of a run store their log. They keep all of it, unless a fault of the run is about retention. */
import {
  MEMBER_GRACE_SECONDS,
  MEMBER_GRACE_SECONDS_NONE,
  RETENTION_BYTES,
  RETENTION_BYTES_OF_LARGE,
  SEGMENT_SIZE_BYTES,
  SEGMENT_SIZE_BYTES_SMALL,
} from '../limits.ts';
import type { RunPlan } from '../plan.ts';

export interface Storage {
  readonly segmentSizeBytes: number;
  /** 0: everything is kept. */
  readonly retentionBytes: number;
  readonly memberGraceSeconds: number;
  readonly cachesAllWrites: boolean;
}

const EVERYTHING = {
  segmentSizeBytes: SEGMENT_SIZE_BYTES,
  retentionBytes: 0,
  memberGraceSeconds: MEMBER_GRACE_SECONDS_NONE,
};

export function storageOf(plan: RunPlan): Storage {
  // A cut discards the page cache, but not the cache of the device. It reveals a missing sync only of a cached write.
  const hasCuts = plan.schedule.some(
    ({ step }) => step.kind === 'powerCut' || step.kind === 'syncError',
  );
  return { ...retentionOf(plan), cachesAllWrites: hasCuts && plan.seed % 2 === 1 };
}

function retentionOf({ schedule, workloads }: RunPlan): Omit<Storage, 'cachesAllWrites'> {
  if (!schedule.some(({ step }) => step.kind === 'compactPast')) return EVERYTHING;
  const isLarge = workloads.includes('large');
  return {
    segmentSizeBytes: isLarge ? SEGMENT_SIZE_BYTES : SEGMENT_SIZE_BYTES_SMALL,
    retentionBytes: isLarge ? RETENTION_BYTES_OF_LARGE : RETENTION_BYTES,
    memberGraceSeconds: MEMBER_GRACE_SECONDS,
  };
}
