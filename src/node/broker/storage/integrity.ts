/**
 * Wires the integrity checks of a replica: the scrubber, checkpoint comparison and verification on demand, and acts on
 * their findings.
 */
import { FatalError } from '../../../base/errors.ts';
import type { IntegrityReport } from '../../../broker/group/admin/view/node-report.ts';
import type { Clock } from '../../../io/clock.ts';
import type { Disk } from '../../../io/disk.ts';
import { PeriodicTask } from '../../../io/periodic-task.ts';
import { CheckpointProposer } from '../../../replica/consistency-check/checkpoint-proposer.ts';
import { CheckpointVerifier } from '../../../replica/consistency-check/checkpoint-verifier.ts';
import { type Divergence, divergenceText } from '../../../replica/consistency-check/divergence.ts';
import { createGrpcWitnesses } from '../../../replica/consistency-check/grpc-witnesses.ts';
import {
  CHECKPOINT_RECORDS,
  CHECKPOINT_SIZE_BYTES,
} from '../../../replica/consistency-check/limits.ts';
import { DamageResponse } from '../../../replica/damage-response.ts';
import type { LiveRepairStatus } from '../../../replica/repair/live-repair.ts';
import type { RunningReplica } from '../../../replica/replica-options.ts';
import { type VerifyService, verifyService } from '../../../replica/verify/verify-service.ts';
import type { LogDamage } from '../../../store/log/log-on-disk.ts';
import { ScrubTimes } from '../../../store/log/scrub/scrub-times.ts';
import {
  Scrubber,
  type ScrubEvent,
  type ScrubProgress,
} from '../../../store/log/scrub/scrubber.ts';
import { DerivedDirectory } from '../../../store/state/derived-directory.ts';
import type { KvStore } from '../../../store/state/kv/kv-store.ts';
import { ROW_SCRUB } from '../../../store/state/limits.ts';
import { withScratchDatabase } from '../../../store/state/scratch-database.ts';
import { exitWith } from '../../process/exit.ts';
import type { Logger } from '../../process/logger.ts';
import { type BrokerOptions, scrubLimitsOf } from '../broker-options.ts';
import { type IntegrityEvent, logIntegrityEvent } from '../logging/integrity-logging.ts';
import { noteDivergence } from './divergence-note.ts';

/** A second database is as large as the first, or a little larger while it grows. */
const SCRATCH_ROOM_FACTOR = 1.5;

export interface IntegrityParts {
  readonly options: BrokerOptions;
  readonly replica: RunningReplica;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The directory that contains `derived/`, and the space that must stay free on its disk. */
  readonly derived: { readonly directory: string; readonly reserveBytes: number };
}

export interface Integrity {
  readonly verify: VerifyService;
  report(): IntegrityReport;
  /** Starts a pass of the scrubber. @returns a message for the operator; null if scrubbing is off */
  scrubNow(): string | null;
  /** Call this before the replica is closed. Idempotent. */
  stop(): Promise<void>;
}

export function startIntegrity(parts: IntegrityParts): Integrity {
  const { options, replica, clock, logger } = parts;
  const onEvent = (event: IntegrityEvent): void => logIntegrityEvent(logger, event);
  const common = { replica, clock, onEvent, onFatal: exitWith };
  const response = new DamageResponse(common);
  replica.repair.onRestartNeeded((damage) => response.endWhenSpared(damage));
  const onDamage = (damage: LogDamage): void => replica.repair.report(damage);
  const scrubber = scrubberOf(parts, onEvent, onDamage);
  const verifier = new CheckpointVerifier({
    ...common,
    witnesses: createGrpcWitnesses(),
    onDamage,
    onWrong: (divergence) => {
      condemn(parts, divergence).then((reason) => response.endSoon(reason), exitWith);
    },
  });
  const proposer = new CheckpointProposer({
    ...common,
    limits: { records: CHECKPOINT_RECORDS, sizeBytes: CHECKPOINT_SIZE_BYTES },
    onDamage,
    onRangeRead: (digest) => verifier.onRangeRead(digest),
    onClaimed: (index) => verifier.onClaimed(index),
  });
  const verify = verifyService({
    ...common,
    standingAt: (index) => verifier.standingAt(index),
    withScratch: (work) => withScratch(parts, work),
    snapshots: replica.snapshotService?.files ?? null,
    onDamage,
    checkpoint: () => proposer.checkpoint(),
  });
  const rowScrubber = rowScrubberOf(parts);
  scrubber?.start();
  if (scrubber !== null) rowScrubber.start(ROW_SCRUB.stepPauseMs);
  verifier.start();
  const { directory } = options;
  logger.debug({ event: 'soundness.started', directory }, 'Log integrity checks started');
  return {
    verify,
    report: () => ({
      ...logReportOf(scrubber, replica.repair.status),
      checkpoints: {
        lastIndex: replica.state.checkpoints().at(-1)?.index ?? null,
        agreedIndex: verifier.agreedIndex,
        divergence: verifier.divergence,
      },
    }),
    scrubNow: () => scrubNow(scrubber),
    stop: async () => {
      response.stop();
      rowScrubber.stop();
      await Promise.all([scrubber?.stop(), verify.stop(), proposer.stop(), verifier.stop()]);
    },
  };
}

function scrubberOf(
  { options, replica, disk, clock }: IntegrityParts,
  onEvent: (event: ScrubEvent) => void,
  onDamage: (damage: LogDamage) => void,
): Scrubber | null {
  const limits = scrubLimitsOf(options);
  if (limits === null) return null;
  return new Scrubber({
    log: replica.log.onDisk,
    times: new ScrubTimes(disk, options.directory),
    clock,
    limits,
    onFatal: exitWith,
    oldestPendingMs: () => replica.log.diskStats.oldestPendingMs(),
    onEvent: (event) => {
      onEvent(event);
      if (event.kind === 'scrubFound') onDamage(event.damage);
    },
  });
}

function rowScrubberOf({ clock, replica }: IntegrityParts): PeriodicTask {
  return new PeriodicTask(clock, () => {
    try {
      return replica.state.scrubStep() ? ROW_SCRUB.passPauseMs : ROW_SCRUB.stepPauseMs;
    } catch (error) {
      return exitWith(error);
    }
  });
}

function scrubNow(scrubber: Scrubber | null): string | null {
  if (scrubber === null) return null;
  if (scrubber.passNow()) return 'Started scrubbing the whole log.';
  const { passDoneBytes, passTotalBytes } = scrubber.progress;
  return `A pass is under way: ${passDoneBytes} of ${passTotalBytes} bytes are read.`;
}

function logReportOf(scrubber: Scrubber | null, repair: LiveRepairStatus) {
  // Older command lines show damage only as part of the scrubber's report.
  const scrub =
    scrubber === null ? null : { ...reportOf(scrubber.progress), damage: repair.damage };
  return { scrub, repair };
}

function reportOf(progress: ScrubProgress) {
  const { passCount, findingCount, readBytes, passDoneBytes, passTotalBytes } = progress;
  const { bytesPerSecond, lastFinishedAtMs, isLate } = progress;
  const sizes = { readBytes, passDoneBytes, passTotalBytes };
  return { passCount, findingCount, ...sizes, bytesPerSecond, lastFinishedAtMs, isLate };
}

/** Marks the diverged state or log, so that the next start does not use it. */
async function condemn(
  { options: { directory }, disk, derived }: IntegrityParts,
  divergence: Divergence,
): Promise<FatalError> {
  const what = divergenceText(divergence);
  if (divergence.kind === 'state') {
    const databases = new DerivedDirectory(disk, derived.directory);
    await databases.condemn(await databases.current(), what);
    const message = `${what}. This node exits, and rebuilds its state from its log when it starts again`;
    return new FatalError('logDamaged', message);
  }
  await noteDivergence(disk, directory, what);
  return new FatalError(
    'logDamaged',
    `${what}. Replace this node with one that has a new id and an empty directory`,
  );
}

async function withScratch<T>(
  { derived: { directory, reserveBytes }, disk }: IntegrityParts,
  work: (store: KvStore) => Promise<T>,
): Promise<T | string> {
  const derived = new DerivedDirectory(disk, directory);
  const path = `${derived.pathOf(await derived.current())}/data.mdb`;
  const sizeBytes = (await disk.sizeOf(path)) ?? 0;
  const { freeBytes } = await disk.room(directory);
  const neededBytes = Math.ceil(sizeBytes * SCRATCH_ROOM_FACTOR) + reserveBytes;
  if (freeBytes < neededBytes) {
    return `${freeBytes} bytes are free on the disk, and a second database needs ${neededBytes}`;
  }
  return withScratchDatabase(disk, directory, work);
}
