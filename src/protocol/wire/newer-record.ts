/**
 * An intact record from a newer version, with something that this version does not know. A replica that must apply it
 * stops, because skipping it would let replicas diverge (hazard H31). The newer version can open the same directory.
 */
import { FatalError } from '../../base/errors.ts';

export class NewerRecord extends FatalError {
  /** The feature level that the record needs; null if unknown. */
  readonly level: number | null;

  /** @param what the unknown item, as the subject of the sentence: `a command of the log` */
  constructor(level: number | null, what: string) {
    const needed = level === null ? 'a newer mq-raft' : `an mq-raft of feature level ${level}`;
    super(
      'programTooOld',
      `This program does not know ${what}: it requires ${needed}. Nothing is damaged: start that program on the same directory`,
    );
    this.level = level;
  }
}
