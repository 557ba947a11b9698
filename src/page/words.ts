/** What the page says. Each file in words/ has both languages with the same entries, or it does not compile. */

import type { FailureReason } from '../protocol/failure-reason.ts';
import { reasonZh } from './reason-text.ts';
import { accessEn, accessZh } from './words/access.ts';
import { accountingEn, accountingZh } from './words/accounting.ts';
import { clientsEn, clientsZh } from './words/clients.ts';
import { codesEn, codesZh } from './words/codes.ts';
import { frameEn, frameZh } from './words/frame.ts';
import { groupsEn, groupsZh } from './words/groups.ts';
import { historyEn, historyZh } from './words/history.ts';
import { lettersEn, lettersZh } from './words/letters.ts';
import { messagesEn, messagesZh } from './words/messages.ts';
import { operationsEn, operationsZh } from './words/operations.ts';
import { placementEn, placementZh } from './words/placement.ts';
import { quotasEn, quotasZh } from './words/quotas.ts';
import { safetyEn, safetyZh } from './words/safety.ts';
import { settingsEn, settingsZh } from './words/settings.ts';
import { sitesEn, sitesZh } from './words/sites.ts';
import { topicsEn, topicsZh } from './words/topics.ts';
import { traceEn, traceZh } from './words/trace.ts';
import { usersEn, usersZh } from './words/users.ts';

export const en = {
  locale: 'en',
  otherLanguage: '中文',
  /** null: the failure's message is shown instead. */
  reason: (_reason: FailureReason, _message: string): string | null => null,
  ...frameEn,
  ...safetyEn,
  ...topicsEn,
  ...groupsEn,
  ...messagesEn,
  ...lettersEn,
  ...operationsEn,
  ...accessEn,
  trace: traceEn,
  sites: sitesEn,
  accounting: accountingEn,
  clients: clientsEn,
  history: historyEn,
  placement: placementEn,
  users: usersEn,
  quotas: quotasEn,
  settings: settingsEn,
  codes: codesEn,
};

export type Words = typeof en;

/** Terms are those of RocketMQ's own documentation. */
export const zh: Words = {
  locale: 'zh-CN',
  otherLanguage: 'English',
  reason: reasonZh,
  ...frameZh,
  ...safetyZh,
  ...topicsZh,
  ...groupsZh,
  ...messagesZh,
  ...lettersZh,
  ...operationsZh,
  ...accessZh,
  trace: traceZh,
  sites: sitesZh,
  accounting: accountingZh,
  clients: clientsZh,
  history: historyZh,
  placement: placementZh,
  users: usersZh,
  quotas: quotasZh,
  settings: settingsZh,
  codes: codesZh,
};
