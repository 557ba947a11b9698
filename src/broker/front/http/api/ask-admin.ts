/** Questions to a broker group about itself. */
import {
  type AdminAnswerTo,
  AdminError,
  type AdminQuestion,
  isAdminAnswerTo,
} from '../../../../protocol/admin/admin.ts';
import { API_LIMITS } from '../limits.ts';
import type { PageSources } from './page-sources.ts';

/**
 * @param stale what one node knows is enough
 * @throws AdminError
 */
export async function askAdmin<Q extends AdminQuestion>(
  { administer }: PageSources,
  group: string,
  question: Q,
  stale = false,
): Promise<AdminAnswerTo<Q>> {
  const answer = await administer(group, question, { timeoutMs: API_LIMITS.callMs, stale });
  if (isAdminAnswerTo(question, answer)) return answer;
  throw new AdminError('internal', `The group answered ${answer.kind} to ${question.kind}`);
}
