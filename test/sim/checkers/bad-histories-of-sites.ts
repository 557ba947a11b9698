/** What the two-site rule and a forced failover forbid, done. */
import { LogIndex, Term } from '../../../src/base/units.ts';
import { firstTermOf } from '../../../src/raft/incarnation.ts';
import { type BadHistory, config, ROUND, replicated, T1 } from './bad-history.ts';
import { entriesOf, type HandMadeNode, type History, membershipOf } from './hand-made.ts';

const FENCED = firstTermOf(1);

function fence(history: History, node: HandMadeNode, tag: number): void {
  history.step(node, { term: FENCED, role: 'follower', leader: null }, [], {
    kind: 'fence',
    tag,
    number: 1,
  });
}

export const SITE_HISTORIES: readonly BadHistory[] = [
  {
    id: 'S1',
    name: 'a majority in one zone commits',
    tell: (history, a, b, c) => {
      const ids = [a!.id, b!.id, c!.id];
      const members = membershipOf(ids).members.map((member) => {
        return { ...member, zone: member.nodeId === c!.id ? 'far' : 'near' };
      });
      const ruled = config(1, 1, ids, { members, policy: { commitsInTwo: 'zone' } });
      history.lead(a!, 1);
      for (const node of [a!, b!]) history.write(node, ruled);
    },
    badMove: (history, a) => history.commit(a!, 1),
  },
  {
    id: 'S2',
    name: 'the heir lacks what another survivor had committed',
    tell: (history, a) => history.lead(a!, 1, T1),
    badMove: (history, a, b) => {
      const last = { term: Term(1), index: LogIndex(3) };
      const survivors = [{ nodeId: a!.id, last, committed: last, termEnds: [last] }];
      const force = { kind: 'force', tag: 1, number: 1, id: 'x', survivors } as const;
      history.step(b!, { lastIndex: LogIndex(1) }, [], force);
    },
  },
  {
    id: 'S3',
    name: 'a node with a log enters an incarnation without a fence',
    tell: replicated,
    badMove: (history, _a, b) => history.step(b!, { term: FENCED }),
  },
  {
    id: 'S3',
    name: 'a node follows the leader of another failover',
    tell: (history, a, b) => {
      fence(history, a!, 1);
      fence(history, b!, 2);
    },
    badMove: (history, a, b) => {
      history.receive(b!, a!, { kind: 'heartbeat', ...ROUND, term: FENCED }, { leader: a!.id });
    },
  },
  {
    id: 'S4',
    name: 'two survivors of one failover commit different entries',
    tell: (history, a, b) => {
      history.write(a!, { entries: entriesOf(1, 1) });
      history.write(b!, { entries: entriesOf(1, 2) });
      for (const node of [a!, b!]) fence(history, node, 1);
      history.commit(a!, 1);
    },
    badMove: (history, _a, b) => history.commit(b!, 1),
  },
];
