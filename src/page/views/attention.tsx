/** What an operator should look at: failed nodes, and messages at risk. */

import type { VNode } from 'preact';
import { explainedNodes, hasNode } from '../../client/machines.ts';
import type { Backlog, Outlook } from '../../protocol/requests/outlook.ts';
import { unreplayedOf } from '../../protocol/unreplayed.ts';
import type { BrokerGroupView, MachineStatus, Totals } from '../api.ts';
import type { Subject } from '../api-cluster.ts';
import { useAnswer } from '../ask.ts';
import { durationText, failureText, sizeText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, Foreign } from '../parts.tsx';
import { linkTo } from '../place.ts';
import type { Words } from '../words.ts';
import { toneOf } from './group-safety.tsx';

interface Item {
  readonly text: string;
  readonly href: string;
}

const PERIOD_MS = 10_000;
/** Most items shown for each kind of warning. */
const ITEMS_MAX = 5;

/** @param messaging adds the transactions and dead letters of the whole cluster */
export function Attention({
  brokerGroups = [],
  machines = [],
  messaging = null,
  subject: { group, topic } = {},
}: {
  readonly subject?: Subject;
  readonly brokerGroups?: readonly BrokerGroupView[];
  readonly machines?: readonly MachineStatus[];
  readonly messaging?: Totals['messaging'];
}): VNode {
  const words = useWords();
  const live = useAnswer('outlook', topic === undefined ? {} : { topic }, PERIOD_MS);
  const isLeaderless =
    brokerGroups.length > 0 && brokerGroups.every(({ leader }) => leader === null);
  const isFailed = !isLeaderless && live.error !== null;
  const items = [
    ...machineItems(machines, words),
    ...brokerGroupItems(brokerGroups, machines, words),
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

function machineItems(machines: readonly MachineStatus[], words: Words): readonly Item[] {
  return machines
    .flatMap(({ disks, isDown, machine, nodes }) => [
      ...(isDown ? [words.machines.down(machine, nodes.length)] : []),
      ...disks
        .filter(({ room }) => room.level === 'full')
        .map((disk) => words.machines.full(machine, disk.nodes.length)),
    ])
    .map((text) => ({ text, href: linkTo('operations') }));
}

function brokerGroupItems(
  brokerGroups: readonly BrokerGroupView[],
  machines: readonly MachineStatus[],
  words: Words,
): readonly Item[] {
  const explained = explainedNodes(machines);
  const { common, safety } = words;
  const items = brokerGroups.flatMap(
    ({ archive, group, nameConflict, nodes, paused, pausedReason }) => {
      const failed = nodes.filter(
        (node) => toneOf(node) === 'bad' && !hasNode(explained, group, node.nodeId),
      );
      const notices = [
        paused &&
          `${safety.paused} ${failureText({ message: paused, reason: pausedReason }, words)}`,
        archive?.isBehind && `${safety.archive} ${failureText(archive, words)}`,
        nameConflict,
      ];
      return [
        ...failed.map(({ nodeId, state }) =>
          safety.failedNode(nodeId, group, safety.states[state]),
        ),
        ...notices.flatMap((text) => (text ? `${group}: ${text}` : [])),
      ].map((text) => ({ text, href: linkTo('operations', '', { group }) }));
    },
  );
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
      const text = safety.failing(row.group, unreplayedOf(row), ago);
      return { text, href: linkTo('letters', row.group) };
    }),
    ...counted(failingCount - failing.length, safety.moreFailing, linkTo('letters')),
  ];
}
