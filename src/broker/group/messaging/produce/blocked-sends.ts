/**
 * Keeps the order of a queue while one of its sends waits at the leader: for the read of a message with its id, or for
 * a command that has to come first. Later sends for the queue wait behind it.
 */
import { InFlightMap } from '../../../../base/in-flight-map.ts';
import { messageGroupOf, type PendingSend } from './pending-send.ts';
import { allEnded, refuse } from './proposed-sends.ts';

/** The sends that one admission has put in a line. They are admitted again together. */
interface Party {
  readonly sends: PendingSend[];
  readonly waits: Promise<unknown>[];
  readonly resolve: (admitted: Promise<void>) => void;
  readonly admission: Admission;
}

/** One pass over some sends. */
export interface Admission {
  /** Collects the promises of the sends that wait. */
  readonly work: Promise<void>[];
  /** Admits the sends again, and runs up to their claims in the same turn. */
  readonly again: (sends: readonly PendingSend[]) => Promise<void>;
}

/** Invariant: a queue or message group has at most one line, whose sends are readmitted in their order of arrival. */
export class BlockedSends {
  readonly #lines = new InFlightMap<string, Party[]>();

  /**
   * Only the first party of a line begins its searches, so the line always moves on.
   *
   * @param waitsOf begins what the send has to wait for
   * @returns whether the send waits
   */
  holds(
    send: PendingSend,
    admission: Admission,
    waitsOf: () => readonly Promise<unknown>[],
  ): boolean {
    const key = this.#lines.size === 0 ? null : keyOf(send);
    const line = key === null ? undefined : this.#lines.get(key);
    const isFirst = line === undefined || line[0]?.admission === admission;
    const waits = isFirst ? waitsOf() : [];
    if (line === undefined && waits.length === 0) return false;
    const party = partyIn(line ?? this.#open(keyOf(send)), admission);
    party.sends.push(send);
    if (waits.length > 0)
      party.waits.push(Promise.all(waits).catch((error: unknown) => refuse(send, error)));
    return true;
  }

  #open(key: string | null): Party[] {
    const line: Party[] = [];
    if (key !== null) this.#lines.set(key, line);
    // Deferred, because the running admission may add more sends to the first party.
    queueMicrotask(() => {
      const waited = allEnded(line[0]?.waits ?? []);
      const release = (hasFailed: boolean): void => {
        if (key !== null) this.#lines.delete(key);
        for (const { sends, resolve, admission } of line) {
          const open = sends.filter(({ refusal }) => refusal === null);
          // A lost leadership ends every party: their callers send again.
          resolve(hasFailed ? waited : admission.again(open));
        }
      };
      waited.then(
        () => release(false),
        () => release(true),
      );
    });
    return line;
  }
}

function partyIn(line: Party[], admission: Admission): Party {
  const last = line.at(-1);
  if (last?.admission === admission) return last;
  let resolve: Party['resolve'] = () => {};
  admission.work.push(
    new Promise((settle) => {
      resolve = settle;
    }),
  );
  const party = { sends: [], waits: [], resolve, admission };
  line.push(party);
  return party;
}

/** Returns null for a send without a queue or a message group, which has no order to keep. */
function keyOf(send: PendingSend): string | null {
  const { topic, queueId } = send;
  // Topic names have no blanks.
  if (queueId !== undefined) return `${topic} queue ${queueId}`;
  const messageGroup = messageGroupOf(send);
  return messageGroup === undefined ? null : `${topic} group ${messageGroup}`;
}
