/** What an operator should look at: what the checks have found, and messages at risk. */

import type { VNode } from 'preact';
import type { CheckId, Finding } from '../../protocol/admin/admin-plan.ts';
import type { Backlog, Outlook } from '../../protocol/requests/outlook.ts';
import { hasOwnLetters, unreplayedOf } from '../../protocol/unreplayed.ts';
import type { Totals } from '../api.ts';
import type { Subject } from '../api-cluster.ts';
import { useAnswer } from '../ask.ts';
import { durationText, failureText, sizeText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, Foreign } from '../parts.tsx';
import { linkTo } from '../place.ts';
import type { Words } from '../words.ts';

interface Item {
  readonly text: string;
  readonly href: string;
}

const PERIOD_MS = 10_000;
/** Most items shown for each kind of warning. */
const ITEMS_MAX = 5;
/** The items about messages say the same, and link to the place of the remedy. */
const OF_MESSAGES: readonly CheckId[] = ['expiringMessages', 'heldLog', 'decidedTransactions'];

/** @param messaging adds the transactions and dead letters of the whole cluster */
export function Attention({
  findings = [],
  isLeaderless = false,
  messaging = null,
  subject: { group, topic } = {},
}: {
  readonly subject?: Subject;
  readonly findings?: readonly Finding[];
  readonly isLeaderless?: boolean;
  readonly messaging?: Totals['messaging'];
}): VNode {
  const words = useWords();
  const live = useAnswer('outlook', topic === undefined ? {} : { topic }, PERIOD_MS);
  const isFailed = !isLeaderless && live.error !== null;
  const items = [
    ...findingItems(findings, words),
    ...(live.answer === null ? [] : outlookItems(live.answer, group, words)),
    ...totalItems(messaging, words),
  ];
  return (
    <div>
      {isFailed && <Answered live={{ ...live, answer: null }}>{() => null}</Answered>}
      {items.length > 0 && (
        <section class="card attention">
          <h2>{words.safety.attention}</h2>
          <ul class="bare">
            {items.map(({ href, text }) => (
              <li key={text}>
                <a href={href}>
                  <Foreign text={text} />
                </a>
              </li>
            ))}
          </ul>
        </section>
      )}
    </div>
  );
}

function counted(count: number, textOf: (count: number) => string, href: string): readonly Item[] {
  return count <= 0 ? [] : [{ text: textOf(count), href }];
}

function findingItems(findings: readonly Finding[], words: Words): readonly Item[] {
  const { codes, common, operations } = words;
  const items = findings
    .filter(({ id }) => !OF_MESSAGES.includes(id))
    .map(({ id, observed: message, observedReason: reason, subject, verdict }) => {
      const title = [codes.checks[id] ?? id, ...(subject === null ? [] : [subject])].join(' · ');
      const text = common.labelled(
        `${operations.verdicts[verdict]} (${title})`,
        failureText({ message, reason }, words),
      );
      return { text, href: linkTo('operations') };
    });
  return [
    ...items.slice(0, ITEMS_MAX),
    ...counted(items.length - ITEMS_MAX, common.more, linkTo('operations')),
  ];
}

function outlookItems(outlook: Outlook, group: string | undefined, words: Words): readonly Item[] {
  const { accounting, common } = words;
  const isOwn = (each: Backlog): boolean => group === undefined || each.group === group;
  const hrefOf = (each: Backlog): string =>
    each.of === 'deadLetters' && each.group !== ''
      ? linkTo('letters', each.group)
      : linkTo('account', each.topic);
  const expiring = outlook.expiring.filter(isOwn);
  const count = group === undefined ? outlook.expiringCount : expiring.length;
  const holders = outlook.holders.filter(
    (each) => (each.isOverdue || each.isLooming) && isOwn(each),
  );
  return [
    ...expiring.slice(0, ITEMS_MAX).map((each) => {
      const leftMs = each.firstAtMs - Date.now();
      const when = leftMs > 0 ? common.in(durationText(leftMs, words)) : null;
      return { text: accounting.expiring(each, when), href: hrefOf(each) };
    }),
    ...counted(
      count - ITEMS_MAX,
      accounting.moreExpiring,
      linkTo('groups', '', { sort: 'oldest' }),
    ),
    ...holders.slice(0, ITEMS_MAX).map((each) => {
      return { text: accounting.holding(each, sizeText(each.heldBytes)), href: hrefOf(each) };
    }),
    ...counted(holders.length - ITEMS_MAX, common.more, linkTo('operations')),
  ];
}

function totalItems(messaging: Totals['messaging'], words: Words): readonly Item[] {
  if (messaging === null) return [];
  const { common, safety } = words;
  const { atMs, failing, failingCount, parkedCount, strandedCount } = messaging;
  return [
    ...counted(parkedCount, safety.parked, linkTo('waiting')),
    ...counted(strandedCount, safety.stranded, linkTo('waiting')),
    ...failing.map((row) => {
      const ago = common.ago(durationText(atMs - (row.deadLetters?.lastAtMs ?? 0), words));
      const owner = hasOwnLetters(row)
        ? row.group
        : safety.letterTopic(row.deadLetterTopic ?? '', row.group);
      const text = safety.failing(owner, unreplayedOf(row), ago);
      return { text, href: linkTo('letters', row.group) };
    }),
    ...counted(failingCount - failing.length, safety.moreFailing, linkTo('letters')),
  ];
}
