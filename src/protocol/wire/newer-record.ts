/**
 * A record that a newer program has written: whole, and with something in it that this program does not
 * know. It is no damage. A replica that has to apply it stops, because to skip it would let replicas diverge
 * (hazard H31); the same directory goes on with the newer program.
 */
import { FatalError } from '../../base/errors.ts';

export class NewerRecord extends FatalError {
  /** The feature level that it takes; null: the record does not say. */
  readonly level: number | null;

  /** @param what was met, as the subject of the sentence: `a command of the log` */
  constructor(level: number | null, what: string) {
    const needed = level === null ? 'a newer mq-raft' : `an mq-raft of feature level ${level}`;
    super(
      'programTooOld',
      `This program does not know ${what}: it takes ${needed}. Nothing is damaged: start that program on the same directory`,
    );
    this.level = level;
  }
}
