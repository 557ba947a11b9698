/** Validates the JSON that the page posts. */
import * as z from 'zod';
import { ambiguityOf, parseInUnit } from '../../../../base/quantities.ts';
import {
  declarationOf,
  isSettingKey,
  wordedValueProblem,
} from '../../../../protocol/cluster-settings.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { joined, type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import { METADATA_LIMITS } from '../../../common/limits/metadata.ts';
import { quoted } from '../../../common/names.ts';
import { API_LIMITS } from '../limits.ts';

/** @throws BrokerError badRequest, which names the fields */
export function filled<Form extends z.ZodType>(form: Form, body: unknown): z.output<Form> {
  const parsed = form.safeParse(body);
  if (parsed.success) return parsed.data;
  // Only these two can be made too large by typing. Any other mistake is the page's own.
  const isLarge = (field: string): boolean =>
    parsed.error.issues.some(({ code, path }) => code === 'too_big' && path.join() === field);
  if (isLarge('body'))
    throw brokerError('testBodyLong', { lengthMax: API_LIMITS.sentBodyLengthMax });
  if (isLarge('queueCount')) {
    const { queueCount: count } = body as { queueCount: number }; // it was parsed as one
    throw brokerError('queueCount', { count, countMax: METADATA_LIMITS.queueCountMax });
  }
  const problems = joined('clauses', parsed.error.issues.map(problemOf));
  throw brokerError('formInvalid', { problems });
}

function problemOf(issue: z.core.$ZodIssue): Worded {
  const field = z.core.toDotPath(issue.path) || 'JSON';
  if (issue.code === 'too_big')
    return worded('fieldTooLarge', { field, max: String(issue.maximum) });
  if (issue.code === 'too_small')
    return worded('fieldTooSmall', { field, min: String(issue.minimum) });
  return worded('fieldInvalid', { field });
}

/** Reads a typed value as `cluster settings set` does. The service judges its range. @throws BrokerError badRequest */
export function settingText({ key, value }: Readonly<Record<'key' | 'value', string>>): string {
  if (!isSettingKey(key)) return value;
  const line = declarationOf(key);
  if (line.form !== 'number') return value.trim();
  const amount = parseInUnit(value, line.unit);
  if (amount !== null) return String(amount);
  const problem = ambiguityOf(value, 'amount')
    ? worded('mustHaveNoPoint')
    : wordedValueProblem(key, null)!; // null is no number
  throw brokerError('settingValue', { key, problem, value: quoted(value) });
}
