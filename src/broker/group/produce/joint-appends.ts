/** New messages of several sends, together for each queue. */
import type { Term } from '../../../base/units.ts';
import { roughSizeOf } from '../leader/record-batch.ts';
import type { Attempt } from './recent-sends.ts';

interface JointSend {
  /** Which of the sends it is. */
  readonly at: number;
  readonly attempt: Attempt;
}

export interface JointAppend {
  readonly term: Term;
  readonly topic: string;
  readonly queueId: number;
  readonly sends: JointSend[];
  sizeBytes: number;
  /** To be called when its outcome is known. */
  readonly onSettled: () => void;
}

export class JointAppends {
  readonly appends: JointAppend[] = [];
  /** The outcome of all is known. */
  readonly settled: Promise<void>;
  #resolve: () => void = () => {};
  #settledCount = 0;

  constructor() {
    this.settled = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  add(term: Term, topic: string, queueId: number, send: JointSend): void {
    let append = this.appends.find((each) => each.queueId === queueId && each.topic === topic);
    if (append === undefined) {
      const onSettled = (): void => {
        if (++this.#settledCount === this.appends.length) this.#resolve();
      };
      append = { term, topic, queueId, sends: [], sizeBytes: 0, onSettled };
      this.appends.push(append);
    }
    append.sends.push(send);
    append.sizeBytes += roughSizeOf(send.attempt.message);
  }
}
