/** Sends an admin query to a group, shows progress while it waits, and checks the kind of the answer. */
import type { Command } from 'commander';
import {
  type AdminAnswerTo,
  AdminError,
  type AdminQuestion,
  isAdminAnswerTo,
} from '../../protocol/admin/admin.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import { brokerGroupOption } from './change-options.ts';

/** @param stale accept one node's local view, which needs no leader */
export async function askGroup<Q extends AdminQuestion>(
  invocation: Invocation,
  question: Q,
  stale = false,
): Promise<AdminAnswerTo<Q>> {
  const { environment, signal } = invocation;
  const asking = new Progress(
    environment.stderr,
    environment.clock,
    () => 'asking the broker group ...',
  );
  const answer = await invocation
    .admin()
    .question(question, { signal, stale })
    .finally(() => asking.stop());
  if (isAdminAnswerTo(question, answer)) return answer;
  throw new AdminError('internal', `The broker group answered ${answer.kind} to ${question.kind}`);
}

export interface StaleFlag {
  readonly stale?: true;
}

export function addStaleOption(command: Command): Command {
  return command
    .addOption(brokerGroupOption())
    .option('--stale', 'show the local view of one node; needs no leader');
}
