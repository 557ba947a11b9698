/** What the clients of one piece have said (java/Traffic.java), and the verdict on it. It knows nothing of the brokers. */

const BOTH = ['grpc', 'classic'];
const ORDERED = ['grpc', 'orderly'];

/** The consumer groups that must get an acknowledged message of each kind, and those that must get it in order. */
const KINDS: Readonly<Record<string, { owedTo: readonly string[]; inOrder?: readonly string[] }>> =
  {
    plain: { owedTo: BOTH },
    batched: { owedTo: BOTH },
    retried: { owedTo: BOTH },
    poisoned: { owedTo: BOTH },
    delayed: { owedTo: BOTH },
    committed: { owedTo: BOTH },
    checked: { owedTo: BOTH },
    urgent: { owedTo: BOTH },
    once: { owedTo: BOTH },
    rolledBack: { owedTo: [] },
    fifo: { owedTo: ORDERED, inOrder: ORDERED },
    selected: { owedTo: ORDERED, inOrder: ['orderly'] },
    lite: { owedTo: ['lite'], inOrder: ['lite'] },
  };

interface Message {
  isAcknowledged: boolean;
  /** The first delivery to each consumer group, by the clock of this machine. */
  readonly gotAtMs: Map<string, number>;
  /** Only for a message with a once key: the id under which it is stored. */
  storedId?: string;
}

export interface Counts {
  /** By kind. */
  readonly acknowledged: Record<string, number>;
  failed: number;
  deliveredAgain: number;
  /** Dead letters whose consumer did not fail on purpose. */
  deadByFaults: number;
}

export class Ledger {
  readonly counts: Counts = { acknowledged: {}, failed: 0, deliveredAgain: 0, deadByFaults: 0 };
  readonly #messages = new Map<string, Message>();
  /** `GROUP ID` of each delivery that is still due. */
  readonly #owed = new Set<string>();
  readonly #anomalies: string[] = [];
  #sendsMs: number[] = [];

  get owedCount(): number {
    return this.#owed.size;
  }

  /** Lines of different clients may come in any order. */
  read(line: string): void {
    const [time, verb, id = '', third = '', messageId = ''] = line.split('\t');
    if (verb === 'failed') this.counts.failed++;
    if (verb === 'damaged') this.#anomalies.push(`damaged: ${id} for ${third}`);
    if (verb === 'sent') this.#onSent(id, Number(third));
    if (verb === 'dead' && partsOf(id).kind !== 'poisoned') this.counts.deadByFaults++;
    if (verb === 'got' || verb === 'dead') this.#onGot(id, third, Number(time), messageId);
  }

  /** The durations of the acknowledged sends since the last call. */
  takeSendsMs(): readonly number[] {
    const sendsMs = this.#sendsMs;
    this.#sendsMs = [];
    return sendsMs;
  }

  /** Call it when the consumers have had their time. */
  anomalies(): readonly string[] {
    const lost = [...this.#owed].map((each) => `lost: ${each}`);
    return [...this.#anomalies, ...lost, ...this.#overtaken()];
  }

  #onSent(id: string, tookMs: number): void {
    const { kind } = partsOf(id);
    const message = this.#messageOf(id);
    message.isAcknowledged = true;
    this.#sendsMs.push(tookMs);
    this.counts.acknowledged[kind] = (this.counts.acknowledged[kind] ?? 0) + 1;
    for (const group of KINDS[kind]!.owedTo) // the clients send no other kind
      if (!message.gotAtMs.has(group)) this.#owed.add(`${group} ${id}`);
  }

  /** @param messageId empty for a dead letter */
  #onGot(id: string, group: string, atMs: number, messageId: string): void {
    const { kind, dueMs } = partsOf(id);
    const message = this.#messageOf(id);
    if (KINDS[kind]?.owedTo.includes(group) !== true)
      this.#anomalies.push(`not for this consumer group: ${id} for ${group}`);
    if (atMs < dueMs) this.#anomalies.push(`${dueMs - atMs} ms early: ${id} for ${group}`);
    if (kind === 'once' && messageId !== '') {
      message.storedId ??= messageId;
      if (message.storedId !== messageId) this.#anomalies.push(`stored twice: ${id}`);
    }
    const beforeMs = message.gotAtMs.get(group);
    if (beforeMs !== undefined) this.counts.deliveredAgain++;
    message.gotAtMs.set(group, Math.min(atMs, beforeMs ?? atMs));
    this.#owed.delete(`${group} ${id}`);
  }

  #messageOf(id: string): Message {
    const message = this.#messages.get(id) ?? { isAcknowledged: false, gotAtMs: new Map() };
    this.#messages.set(id, message);
    return message;
  }

  /** A send that failed may be stored at any time, so only acknowledged ones are compared. */
  *#overtaken(): Generator<string> {
    const ordered = [...this.#messages]
      .map(([id, message]) => ({ id, ...partsOf(id), ...message }))
      .filter(({ isAcknowledged, kind }) => isAcknowledged && KINDS[kind]?.inOrder !== undefined)
      .sort((a, b) => a.number - b.number);
    const previousMs = new Map<string, number>();
    for (const { id, kind, lane, gotAtMs } of ordered) {
      for (const group of KINDS[kind]?.inOrder ?? []) {
        const [key, atMs] = [`${group} ${lane}`, gotAtMs.get(group)];
        if (atMs === undefined) continue;
        if (atMs < (previousMs.get(key) ?? 0)) yield `out of order: ${id} for ${group}`;
        previousMs.set(key, atMs);
      }
    }
  }
}

function partsOf(id: string) {
  const [kind = '', sender, key, number, dueMs] = id.split('/');
  return { kind, lane: `${kind}/${sender}/${key}`, number: Number(number), dueMs: Number(dueMs) };
}
