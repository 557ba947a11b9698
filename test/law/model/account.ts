/**
 * The account of a topic lies within what applications did and heard. The bounds meet where no answer was lost, no message
 * was stored twice, and no decision was made.
 */
import type { Decision, Reader, Send } from './facts.ts';
import type { Ledger } from './ledger.ts';

type Counts<Name extends string> = Readonly<Record<Name, number>>;
type OfTopic = Counts<'stored' | 'rolledBack' | 'recalled' | 'purged' | 'expired'>;
type OfGroup = Counts<
  | 'acknowledged'
  | 'byOffset'
  | 'dead'
  | 'filteredOut'
  | 'skipped'
  | 'atStart'
  | 'purged'
  | 'expired'
  | 'replayed'
  | 'rewound'
>;
type Bounds = readonly [name: string, count: number, min: number, max: number];

export function judgeAccount(
  ledger: Ledger,
  topic: string,
  counts: OfTopic,
  countsOf: (group: string) => OfGroup,
): void {
  const decisions = ledger.decisions.filter(
    (each) => !('topic' in each) || (each.topic ?? topic) === topic,
  );
  // Its counts begin again.
  if (decisions.some(({ kind }) => kind === 'topicDeletion')) return;
  const sends = ledger.sends.filter((send) => send.topic === topic);
  const judge = (whose: string, reader: Reader | null, all: readonly Bounds[]): void => {
    for (const [name, count, min, max] of all) {
      if (count >= min && count <= max) continue;
      ledger.violate(
        'miscounted',
        `${whose} has ${name} ${count}, not ${min} to ${max}`,
        null,
        reader,
      );
    }
  };
  judge(topic, null, boundsOfTopic(sends, decisions, counts));
  for (const reader of ledger.readers) {
    const own = decisions.filter((each) => !('group' in each) || each.group === reader.group);
    const isCounted = reader.topics.includes(topic) && !reader.isBroadcasting && !reader.isLite;
    if (!isCounted || own.some(({ kind }) => kind === 'groupDeletion')) continue;
    const plain = sends.filter(({ isLite }) => !isLite);
    const bounds = boundsOfGroup(
      ledger,
      reader,
      { sends: plain, decisions: own },
      countsOf(reader.group),
    );
    judge(`${reader.group} in ${topic}`, reader, bounds);
  }
}

function boundsOfTopic(
  sends: readonly Send[],
  decisions: readonly Decision[],
  counts: OfTopic,
): readonly Bounds[] {
  const tries = (all: readonly Send[]) => total(all, ({ asked }) => Math.max(1, asked.length));
  const recalled = sends.filter(({ recall }) => recall !== null);
  const rolledBack = sends.filter(({ transaction }) => transaction?.outcome === 'rollback');
  return [
    [
      'stored',
      counts.stored,
      total(sends, ({ places }) => Math.min(1, places.length)),
      tries(sends),
    ],
    [
      'recalled',
      counts.recalled,
      recalled.filter(({ recall }) => recall === 'done').length,
      recalled.length,
    ],
    [
      'rolledBack',
      counts.rolledBack,
      rolledBack.filter(isStored).length,
      tries(sends.filter(({ transaction }) => transaction !== null)),
    ],
    ['purged', counts.purged, 0, unlessNo(decisions, 'purge')],
    ['expired', counts.expired, 0, unlessNo(decisions, 'expiry', 'sizeLimit')],
  ];
}

function boundsOfGroup(
  ledger: Ledger,
  reader: Reader,
  {
    sends,
    decisions,
  }: { readonly sends: readonly Send[]; readonly decisions: readonly Decision[] },
  counts: OfGroup,
): readonly Bounds[] {
  const causes: readonly Bounds[] = [
    ['skipped', counts.skipped - counts.atStart, 0, unlessNo(decisions, 'reset')],
    ['purged', counts.purged, 0, unlessNo(decisions, 'purge')],
    ['expired', counts.expired, 0, unlessNo(decisions, 'expiry', 'sizeLimit')],
  ];
  if (!reader.acknowledgesEach) return causes;
  const accounts = sends.map((send) => ledger.accountOf(reader, send));
  const letterCount = total(accounts, ({ letters }) => letters.length);
  const heardCount = accounts.filter(
    ({ acknowledged, letters }) => acknowledged !== null && letters.length === 0,
  ).length;
  const rejected = sends.filter((send) => !reader.accepts(send));
  const isQueued = (send: Send) =>
    isStored(send) && send.recall === null && send.transaction === null && send.dueMs === null;
  // An acknowledgement also gets an OK if a decision has taken its message.
  const ifUndecided = (count: number) => (decisions.length === 0 ? count : 0);
  const replays = accounts.flatMap((account) => account.replays);
  return [
    ...causes,
    [
      'acknowledged',
      counts.acknowledged,
      ifUndecided(heardCount),
      total(accounts, ({ consumedMs }) => consumedMs.length),
    ],
    ['byOffset', counts.byOffset, 0, 0],
    [
      'dead',
      counts.dead,
      decisions.length === 0 ? letterCount : Math.min(1, letterCount),
      decisions.length === 0 ? letterCount : Infinity,
    ],
    [
      'filteredOut',
      counts.filteredOut,
      ifUndecided(rejected.filter(isQueued).length),
      rejected.length === 0 ? 0 : Infinity,
    ],
    ['replayed', counts.replayed, 0, replays.length],
    ['rewound', counts.rewound, 0, unlessNo(decisions, 'reset')],
  ];
}

function isStored({ mayBeRepetition, okMs }: Send): boolean {
  return okMs !== null && !mayBeRepetition;
}

/** The upper bound of a term that only these decisions can raise. */
function unlessNo(decisions: readonly Decision[], ...kinds: readonly Decision['kind'][]): number {
  return decisions.some(({ kind }) => kinds.includes(kind)) ? Infinity : 0;
}

function total<Item>(items: readonly Item[], countOf: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + countOf(item), 0);
}
