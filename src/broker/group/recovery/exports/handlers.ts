/** The requests of `mq-raft export` and `mq-raft import --verify`. */
import { concatBytes } from '../../../../base/bytes.ts';
import { QueueOffset } from '../../../../base/units.ts';
import {
  EXPORT_LIMITS,
  type ExportRun,
  type ExportSaveRequest,
  type QueueReadRequest,
} from '../../../../protocol/requests/exports.ts';
import type { DerivedState, QueueUnit } from '../../../../store/state/derived-state.ts';
import {
  BEGINNING,
  exportProgress,
  LATEST_RUN,
} from '../../../../store/state/features/exports/export-progress.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { checkGroupName } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { type Handlers, read } from '../../core/leader/handlers.ts';
import { readRecordsUnlessGone } from '../../core/messages/message-reader.ts';
import { queueOf } from '../../core/messages/queues.ts';
import { topicNotFound } from '../../core/metadata/metadata.ts';
import { surveyTopics } from './survey.ts';

export function exportHandlers(
  context: GroupContext,
): Handlers<'exportSurvey' | 'queueRead' | 'exportSave'> {
  const { groupId, replica, state } = context;
  return {
    exportSurvey: read(async ({ afterTopic, withoutTopics }, { signal }) => ({
      kind: 'exportSurveyed',
      brokerGroup: groupId,
      history: replica.status().clusterId,
      incarnation: state.forks.incarnation,
      beganAtMs: state.rows(exportProgress).get(BEGINNING)?.next ?? null,
      featureLevel: state.featureLevel,
      run: latestRunOf(state),
      ...(withoutTopics
        ? { topics: [], hasMore: false }
        : await surveyTopics(context, afterTopic, signal)),
    })),
    queueRead: read(async (request) => ({
      kind: 'queueRecords',
      ...(await readQueue(context, request)),
    })),
    exportSave: read(async (request) => ({
      kind: 'exportSaved',
      isSaved: await save(context, request),
    })),
  };
}

function latestRunOf(state: DerivedState): ExportRun | null {
  const row = state.rows(exportProgress).get(LATEST_RUN);
  return row === null ? null : { number: row.next, exportId: row.note };
}

async function readQueue({ replica, state }: GroupContext, request: QueueReadRequest) {
  const { topic, topicNumber, incarnation, queueId, from, to } = request;
  queueOf(state, request);
  if (topicNumber !== state.topicNumber(topic) || incarnation !== state.forks.incarnation)
    throw topicNotFound(topic);
  const range = state.queueRange(topic, queueId);
  const units: QueueUnit[] = [];
  let next = Math.max(from, Math.min(state.messageFrom(topic, queueId, from), to));
  const end = Math.min(to, range.next, next + EXPORT_LIMITS.readCountMax);
  for (let sizeBytes = 0; next < end; next++) {
    const unit = state.queueUnit(topic, queueId, QueueOffset(next));
    if (unit === null) continue;
    sizeBytes += unit.sizeBytes;
    if (units.length > 0 && sizeBytes > EXPORT_LIMITS.readSizeBytesMax) break;
    units.push(unit);
  }
  const records = await readRecordsUnlessGone(replica, units);
  return { records: concatBytes(records.filter((record) => record !== null)), next };
}

/** A save is accepted even on a full disk: the progress lets retention free space. */
async function save(
  { proposer, state, time }: GroupContext,
  { run, incarnation, rows, isEnd }: ExportSaveRequest,
): Promise<boolean> {
  const { savedRowsMax, noteLengthMax } = EXPORT_LIMITS;
  const notes = [run.exportId, ...rows.map(({ note }) => note)];
  if (rows.length > savedRowsMax || notes.some((note) => note.length > noteLengthMax)) {
    throw new BrokerError(
      'badRequest',
      `Save ${savedRowsMax} rows at most, with notes of ${noteLengthMax} characters at most.`,
    );
  }
  for (const { group } of rows) if (group !== '') checkGroupName(group);
  const term = proposer.requireTerm();
  if (incarnation !== state.forks.incarnation) return false;
  const saved = { run: run.number, exportId: run.exportId, rows, isEnd, atMs: time.nowMs() };
  await proposer.proposeCommand(term, { kind: 'exportAdvance', ...saved });
  return latestRunOf(state)?.number === run.number;
}
