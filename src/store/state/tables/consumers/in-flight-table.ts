/** Begins and ends deliveries: in their rows, in a queue's state, and in the indexes over all queues. */
import type { QueueOffset } from '../../../../base/units.ts';
import { prefixEnd, TABLE } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import type { DueOrder } from '../due-order.ts';
import type { InFlight } from '../values.ts';
import { ClientRows } from './client-rows.ts';
import { lastOf, type Run } from './deliveries.ts';
import type { HandleOutcome } from './formats.ts';
import { encodeInFlight, inFlightKeyOf, outlineOf, suffixIn } from './in-flight-row.ts';
import type { OpenQueues } from './open-queues.ts';
import type { State } from './progress-state.ts';

/** Gathers the acknowledgements of one command by run. */
export class Endings {
  readonly #byRun = new Map<Run, { state: State; offsets: QueueOffset[]; highest: number }>();

  add(state: State, queueOffset: QueueOffset, deliveryId: string): HandleOutcome {
    const run = state.inFlight.runAt(queueOffset);
    if (run === null) return 'gone';
    const ending = this.#byRun.get(run) ?? { state, offsets: [] as QueueOffset[], highest: -1 };
    if (queueOffset <= ending.highest && ending.offsets.includes(queueOffset)) return 'gone';
    if (run.shared.deliveryId !== deliveryId) return 'stale';
    if (ending.offsets.push(queueOffset) === 1) this.#byRun.set(run, ending);
    ending.highest = Math.max(ending.highest, queueOffset);
    return 'ok';
  }

  applyTo(table: InFlightTable): void {
    for (const { offsets, state } of this.#byRun.values()) table.end(state, offsets);
  }
}

export class InFlightTable {
  readonly byClient: ClientRows;
  readonly #overlay: Overlay;
  readonly #rows: RowWriter;
  readonly #due: DueOrder;
  readonly #open: OpenQueues;

  constructor(overlay: Overlay, rows: RowWriter, due: DueOrder, open: OpenQueues) {
    this.#overlay = overlay;
    this.#rows = rows;
    this.#due = due;
    this.#open = open;
    this.byClient = new ClientRows(overlay, open);
    for (const { key, value } of overlay.range(TABLE.inFlight, prefixEnd(TABLE.inFlight))) {
      const suffix = suffixIn(key);
      const { count, dueMs } = outlineOf(value);
      due.expect(suffix, dueMs);
      open.add(suffix);
      open.countDeliveries(suffix, count);
    }
  }

  /** None of the run's offsets is in flight. */
  add(state: State, run: Run): void {
    if (state.inFlight.length === 0) this.#open.add(state.suffix);
    state.inFlight.add(run);
    state.published = null;
    this.#open.countDeliveries(state.suffix, run.offsets.length);
    this.#due.expect(state.suffix, run.shared.invisibleUntilMs);
    this.#write(state, run);
  }

  /** Takes the place of any delivery of the same offset, and of a row with that key. */
  put(state: State, delivery: InFlight): void {
    const offsets = [delivery.queueOffset];
    const earlier = state.inFlight.runAt(delivery.queueOffset);
    if (earlier !== null) this.#remove(state, earlier, offsets);
    this.add(state, { shared: delivery, offsets });
  }

  /** @param offsets distinct members of one run */
  end(state: State, offsets: readonly QueueOffset[]): void {
    const run = state.inFlight.runAt(offsets[0]!)!; // there is at least one, and it is in flight
    const last = lastOf(run);
    if (offsets.includes(last)) this.#overlay.delete(inFlightKeyOf(state.suffix, last));
    this.#remove(state, run, offsets);
    for (const queueOffset of offsets) state.order.end(queueOffset);
    state.published = null;
    this.closeIfDone(state);
  }

  /** Changes the row of each run once. */
  endAll(state: State, deliveries: Iterable<InFlight>): void {
    const endings = new Endings();
    for (const { deliveryId, queueOffset } of deliveries)
      endings.add(state, queueOffset, deliveryId);
    endings.applyTo(this);
  }

  closeIfDone({ inFlight, order, suffix }: State): void {
    if (inFlight.length === 0 && order.waitingCount === 0) this.#open.delete(suffix);
  }

  #remove(state: State, run: Run, offsets: readonly QueueOffset[]): void {
    this.#open.countDeliveries(state.suffix, -offsets.length);
    this.byClient.delete(state.suffix, run);
    if (state.inFlight.remove(run, offsets)) this.#write(state, run);
  }

  #write(state: State, run: Run): void {
    const key = inFlightKeyOf(state.suffix, lastOf(run));
    this.#overlay.put(key, encodeInFlight(this.#rows, run));
    this.byClient.add(key, run.shared.clientId);
  }
}
