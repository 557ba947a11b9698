/** The simulation finds each bug that is planted in the counting, with all features on. */
import { test } from 'node:test';
import { concatBytes } from '../../../src/base/bytes.ts';
import { type BrokerOptions, createBroker } from '../../../src/broker/group/broker.ts';
import { type Command, encodeCommandRecord } from '../../../src/store/state/features/commands.ts';
import { recordsOf } from '../../../src/store/state/features/records.ts';
import type { Tables } from '../../../src/store/state/tables/tables.ts';
import { withOverrides } from '../../stack/planted/with-overrides.ts';
import type { Violation } from '../model/facts.ts';
import { Replays } from '../replays.ts';
import { SHORT } from '../sample.ts';
import { allFeatures } from '../script.ts';
import type { Plant } from '../world/broker-node.ts';

/** The nodes of a broker group share their state, so it is changed once. */
function inState(change: (tables: Tables) => void): Plant {
  const changed = new WeakSet<Tables>();
  return (options) => {
    const { tables } = options.replica.state;
    if (!changed.has(tables)) change(tables);
    changed.add(tables);
    return createBroker(options);
  };
}

/** The log itself is wrong, so only what clients did can tell. Commands must follow the messages of their entry. */
function inLog(change: (command: Command) => Command): Plant {
  return (options) => {
    const propose: BrokerOptions['replica']['propose'] = (proposal, onQueued) => {
      const { records } = proposal;
      const all = [...recordsOf(records)];
      const lastMessageAt = all.findLast(({ kind }) => kind === 'message')?.at ?? -1;
      const parts = all.map((record) =>
        record.kind === 'command' && record.at > lastMessageAt
          ? encodeCommandRecord(change(record.command))
          : records.subarray(record.at, record.at + record.sizeBytes),
      );
      return options.replica.propose({ ...proposal, records: concatBytes(parts) }, onQueued);
    };
    return createBroker({ ...options, replica: withOverrides(options.replica, { propose }) });
  };
}

interface Canary {
  readonly bug: string;
  readonly stressed: readonly string[];
  readonly plant: () => Plant;
  readonly finding: RegExp;
}

const PLAIN = ['grpc sends', 'grpc simple'];
const FAILING = [...PLAIN, 'failing listeners'];

const CANARIES: readonly Canary[] = [
  {
    bug: 'a purge forgets the messages in flight',
    stressed: [...FAILING, 'purge'],
    finding: /does not balance/,
    plant: () =>
      inState(({ consumerOffsets: offsets }) => {
        offsets.unfinished = (key, min, end) => {
          const { nextOffset: from } = offsets.position(key, min);
          return { from, end, count: Math.max(0, end - from) };
        };
      }),
  },
  {
    bug: 'a reset backwards is not counted',
    stressed: [...PLAIN, 'reset'],
    finding: /does not balance/,
    plant: () =>
      inState(({ consumerOffsets: offsets }) => {
        const reset = offsets.reset.bind(offsets);
        offsets.reset = (...args) => ({ ...reset(...args), rewoundCount: 0 });
      }),
  },
  {
    bug: 'a commit of the database loses counts',
    stressed: PLAIN,
    finding: /does not balance/,
    plant: () =>
      inState(({ groupAccounts: books }) => {
        const [rollOver, writeDirty] = [books.rollOver.bind(books), books.writeDirty.bind(books)];
        let last: ReturnType<typeof rollOver> = null;
        books.rollOver = (...args) => {
          last = rollOver(...args);
          return last;
        };
        books.writeDirty = () => {
          if (last !== null && last.acknowledged > 0) last.acknowledged--;
          writeDirty();
        };
      }),
  },
  {
    bug: 'a loss is counted, and not recorded',
    stressed: [...PLAIN, 'late consumers', 'failing listeners', 'purge'],
    finding: /the list of losses/,
    plant: () =>
      inState(({ losses }) => {
        losses.add = () => undefined;
      }),
  },
  {
    bug: 'a recall is counted as a rollback',
    stressed: ['grpc delays', 'grpc simple'],
    finding: /should have .*"recalled":[1-9]/,
    plant: () =>
      inState(({ topicAccounts: books }) => {
        const add = books.add.bind(books);
        books.add = (topic, total, count) =>
          add(topic, total === 'recalled' ? 'rolledBack' : total, count);
      }),
  },
  {
    bug: 'a dead letter is counted as acknowledged',
    stressed: FAILING,
    finding: /has (dead|acknowledged) \d+, not/,
    plant: () =>
      inLog((each) => (each.kind === 'acknowledge' ? { ...each, isDead: undefined } : each)),
  },
  {
    bug: 'a reset is counted as consumption',
    stressed: [...FAILING, 'late consumers', 'reset'],
    finding: /has (byOffset|acknowledged) \d+, not/,
    plant: () =>
      inLog((each) => (each.kind === 'offsetSave' ? { ...each, cause: undefined } : each)),
  },
  {
    bug: 'a purge is counted as expiry',
    stressed: [...PLAIN, 'purge'],
    finding: /went by expiry/,
    plant: () => inLog((each) => (each.kind === 'topicPurge' ? { ...each, cause: 'age' } : each)),
  },
];

const replays = new Replays(import.meta.url);

for (const { bug, finding, plant, stressed } of CANARIES) {
  test(`found: ${bug}`, async (t) => {
    const optionsOf = () => ({ ...SHORT, only: allFeatures(false), stressed, plant: plant() });
    const isFinding = ({ kind, sentence }: Violation) =>
      ['miscounted', 'removed'].includes(kind) && finding.test(sentence);
    await replays.expectFound(t, optionsOf, isFinding);
  });
}
