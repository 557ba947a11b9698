/** The account of a topic, its losses, and the outlook of retention. */

import { parseDay } from '../../../../base/parse-day.ts';
import { accountCsv, lossesCsv } from '../../../../client/account-csv.ts';
import {
  type AccountQuery,
  type AccountSource,
  readAccount,
  readAccountPage,
  readLosses,
} from '../../../../client/cluster-account.ts';
import type { AccountAsked } from '../../../../page/api.ts';
import { silentGroup } from '../../../../protocol/failure-reason.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { wordedWith } from '../../../../protocol/failures/reasons.ts';
import { ACCOUNT_LIMITS, dayOf } from '../../../../protocol/requests/account.ts';
import { checkGroupName, checkTopicName, quoted } from '../../../common/names.ts';
import { API_LIMITS } from '../limits.ts';
import type { PageSources, SilentGroup } from './page-sources.ts';
import type { SharedAnswers } from './shared-answers.ts';
import type { QuestionHandlers } from './sign-in.ts';

const { callMs, listMs, lossesMax, restPerWork } = API_LIMITS;

export function accountQuestions(
  { clock, cluster }: PageSources,
  shared: SharedAnswers,
): Pick<QuestionHandlers, 'account' | 'accountFile' | 'losses' | 'outlook'> {
  const fromAll = <Answer>(key: string, read: (source: AccountSource) => Promise<Answer>) => {
    const answer = async () => {
      const silent: SilentGroup[] = [];
      const found = await read({
        brokerGroups: cluster.groups,
        ask: (brokerGroup, request) => cluster.ask(brokerGroup, request, callMs),
        onSilentGroup: (group, error) => {
          // The sum of the other groups would be mistaken for the total.
          if (error.code === 'badRequest') throw error;
          silent.push(silentGroup(group, error));
        },
      });
      return { ...found, silent };
    };
    return shared.get(key, answer, restPerWork);
  };
  return {
    account: ({ after = '', ...asks }) => {
      if (after !== '') checkGroupName(after);
      const query = { ...queryOf(asks, clock.wallMs()), afterGroup: after };
      return fromAll(`account ${JSON.stringify(query)}`, (source) =>
        readAccountPage(source, query),
      );
    },
    // A partial file would be mistaken for a complete one, so the request fails if a broker group does not answer.
    accountFile: async ({ losses, ...asks }) => {
      const query = queryOf(asks, clock.wallMs());
      const source: AccountSource = {
        brokerGroups: cluster.groups,
        ask: (brokerGroup, request) => cluster.ask(brokerGroup, request, callMs),
      };
      if (losses === undefined) return { csv: accountCsv(await readAccount(source, query), []) };
      const countMax = ACCOUNT_LIMITS.keptLossCount * cluster.groups.length;
      return { csv: lossesCsv(query.topic, (await readLosses(source, query, countMax)).losses) };
    },
    losses: (asks) => {
      const query = queryOf(asks, clock.wallMs());
      return fromAll(`losses ${JSON.stringify(query)}`, (source) =>
        readLosses(source, query, lossesMax),
      );
    },
    outlook: ({ topic = '' }) => {
      if (topic !== '') checkTopicName(topic);
      const request = { kind: 'retentionOutlook', ...(topic !== '' && { topic }) } as const;
      return shared.get(`outlook ${topic}`, async () => {
        const { answer, silent } = await cluster.askAll(request, listMs);
        return { ...answer, silent };
      });
    },
  };
}

/** An empty parameter counts as absent. */
function queryOf(
  { day = '', group = '', topic = '' }: Partial<AccountAsked>,
  nowMs: number,
): AccountQuery {
  checkTopicName(topic);
  if (group !== '') checkGroupName(group);
  const parsed = day === '' ? null : parseDay(day, nowMs);
  if (parsed !== null && 'why' in parsed)
    throw brokerError('notADay', { day: quoted(day), why: wordedWith(parsed.why, parsed.values) });
  return { topic, group: group || null, day: parsed && dayOf(parsed.startMs) };
}
