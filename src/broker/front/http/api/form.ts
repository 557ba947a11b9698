/** Validates the JSON that the page posts. */
import * as z from 'zod';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { joined, type Worded, worded } from '../../../../protocol/failures/reasons.ts';

/** @throws BrokerError badRequest, which names the fields */
export function filled<Form extends z.ZodType>(form: Form, body: unknown): z.output<Form> {
  const parsed = form.safeParse(body);
  if (parsed.success) return parsed.data;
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
