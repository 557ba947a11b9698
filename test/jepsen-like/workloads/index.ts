/** All workloads by name, and the reading to the end that closes a run. */
import type { WorkloadName } from '../plan.ts';
import { adminWorkload } from './admin.ts';
import { bankWorkload } from './bank.ts';
import { largeWorkload } from './large.ts';
import { machinesWorkload } from './machines.ts';
import { messageGroupsWorkload } from './message-groups.ts';
import { movesWorkload } from './moves.ts';
import { officialWorkload } from './official.ts';
import { offsetsWorkload } from './offsets.ts';
import { ownClientWorkload } from './own-client.ts';
import {
  classicWorkload,
  idempotentWorkload,
  laggardWorkload,
  namesakesWorkload,
  orderedWorkload,
  queueWorkload,
} from './queues.ts';
import { remindersWorkload } from './reminders.ts';
import { sitesWorkload } from './sites.ts';
import { transactionsWorkload } from './transactions.ts';
import type { Workload } from './workload.ts';

const ALL: readonly Workload[] = [
  ...[queueWorkload, orderedWorkload, idempotentWorkload, offsetsWorkload],
  ...[largeWorkload, adminWorkload, officialWorkload, laggardWorkload, namesakesWorkload],
  ...[messageGroupsWorkload, remindersWorkload, transactionsWorkload, classicWorkload],
  ...[movesWorkload, sitesWorkload, bankWorkload, machinesWorkload, ownClientWorkload],
];

export function workloadNamed(name: WorkloadName): Workload {
  const found = ALL.find((each) => each.name === name);
  if (found === undefined) throw new Error(`No workload is called ${name}`);
  return found;
}
