/** The long tasks of a node, in its status and in the refusals of a node that is still starting. */
import type { TaskReport } from '../../base/task-progress.ts';
import { type FieldType, field, list, text, u64 } from '../wire/record-fields.ts';
import { optional, orNull } from './call-fields.ts';

/** Absent if no task runs. */
export const taskReports: FieldType<readonly TaskReport[] | undefined> = optional(
  list({
    kind: field(1, text),
    unit: field(2, text),
    done: field(3, u64),
    total: field(4, orNull(u64)),
    perSecond: field(5, u64),
    remainingMs: field(6, orNull(u64)),
  }),
);
