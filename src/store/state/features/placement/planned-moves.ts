/** The moves and retirements under way. Only the catalogue's broker group has these rows; a move's rows go with its topic. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { listOf } from '../../../../protocol/requests/call-fields.ts';
import { field, flag, list, text, u32 } from '../../../../protocol/wire/record-fields.ts';
import { type CommandOf, commandFormat } from '../../tables/command-format.ts';
import { defineTable, flagColumn, textColumn, u32Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { defineCommand } from '../define-command.ts';

export const topicMoves = defineTable({
  prefix: '#',
  name: 'topic moves',
  since: LEVEL_OF.placement,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column },
  // Names of broker groups have no comma, which separates them in `openIn`.
  valueColumns: { openIn: textColumn, makesFixed: flagColumn, actor: textColumn },
});

export const queueMoves = defineTable({
  prefix: '$',
  name: 'queue moves',
  since: LEVEL_OF.placement,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, queueId: u32Column },
  valueColumns: { epoch: u32Column, to: textColumn },
});

/** The broker groups that took a spread topic's messages before its move, or before a retirement. A cancel opens them again. */
export const formerlyOpen = defineTable({
  prefix: '*',
  name: 'formerly open broker groups',
  since: LEVEL_OF.placement,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, brokerGroup: textColumn },
  valueColumns: {},
});

/** A row counts only while its broker group is leaving. */
export const retirements = defineTable({
  prefix: '%',
  name: 'retirements',
  since: LEVEL_OF.placement,
  topicAt: null,
  keyColumns: { brokerGroup: textColumn },
  valueColumns: { allowsDuplicates: flagColumn, actor: textColumn },
});

export interface MovesChangedResult {
  readonly kind: 'movesChanged';
}
const CHANGED: MovesChangedResult = { kind: 'movesChanged' };

const topicMovePutFormat = commandFormat(
  'topicMovePut',
  205,
  {
    topic: field(1, text),
    /** The broker groups that are to take the messages of a spread topic. Empty: they stay the same. */
    openIn: field(2, listOf(text)),
    makesFixed: field(3, flag),
    /** `epoch` is that of the span to seal. A queue that has a later one is done. */
    queues: field(4, list({ queueId: field(1, u32), epoch: field(2, u32), to: field(3, text) })),
    /** Empty: the end of the move gets no line in the audit trail. */
    actor: field(5, text),
    wasOpenIn: field(6, listOf(text)),
  },
  { since: LEVEL_OF.placement },
);

export type PlannedMove = Omit<CommandOf<typeof topicMovePutFormat>, 'kind' | 'wasOpenIn'>;

export const topicMovePut = defineCommand(topicMovePutFormat, {
  summary: 'replaces the planned move of a topic',
  apply: (tables, { topic, openIn, makesFixed, queues, actor, wasOpenIn }): MovesChangedResult => {
    const topicNumber = tables.topics.get(topic)?.number;
    if (topicNumber === undefined) return CHANGED;
    tables.of(topicMoves).put({ topicNumber, openIn: openIn.join(), makesFixed, actor });
    tables.of(queueMoves).clear({ topicNumber });
    for (const queue of queues) tables.of(queueMoves).put({ topicNumber, ...queue });
    for (const brokerGroup of wasOpenIn) tables.of(formerlyOpen).put({ topicNumber, brokerGroup });
    return CHANGED;
  },
  digest: (words) => words.u32(205),
});

const topicMoveEndFormat = commandFormat(
  'topicMoveEnd',
  206,
  { topic: field(1, text) },
  { since: LEVEL_OF.placement },
);

export const topicMoveEnd = defineCommand(topicMoveEndFormat, {
  summary: 'forgets the planned move of a topic',
  apply: (tables, { topic }): MovesChangedResult => {
    const topicNumber = tables.topics.get(topic)?.number ?? 0;
    // The moves of a retirement have no actor, and can be taken back until it ends.
    if (tables.of(topicMoves).get({ topicNumber })?.actor)
      tables.of(formerlyOpen).clear({ topicNumber });
    tables.of(topicMoves).clear({ topicNumber });
    tables.of(queueMoves).clear({ topicNumber });
    return CHANGED;
  },
  digest: (words) => words.u32(206),
});

const retirementPutFormat = commandFormat(
  'retirementPut',
  207,
  { brokerGroup: field(1, text), allowsDuplicates: field(2, flag), actor: field(3, text) },
  { since: LEVEL_OF.placement },
);

export const retirementPut = defineCommand(retirementPutFormat, {
  summary: 'records who retires a broker group, and whether it waits for the de-duplication window',
  apply: (tables, { brokerGroup, allowsDuplicates, actor }): MovesChangedResult => {
    tables.of(retirements).put({ brokerGroup, allowsDuplicates, actor });
    return CHANGED;
  },
  digest: (words) => words.u32(207),
});

export function plannedMoveOf(tables: Tables, topic: string): PlannedMove | null {
  const topicNumber = tables.topics.get(topic)?.number ?? 0;
  const row = tables.of(topicMoves).get({ topicNumber });
  if (row === null) return null;
  const queues = [...tables.of(queueMoves).rows({ topicNumber })].map(({ queueId, epoch, to }) => {
    return { queueId, epoch, to };
  });
  return { topic, ...row, openIn: row.openIn === '' ? [] : row.openIn.split(','), queues };
}

export function movingTopics(tables: Tables): readonly string[] {
  return [...tables.of(topicMoves).rows()].flatMap(({ topicNumber }) => {
    return tables.topics.byNumber(topicNumber)?.config.topic ?? [];
  });
}
