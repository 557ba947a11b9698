/** Entries that were durable here are damaged: the node must not take part until they are repaired. */
import { FatalError } from '../../../base/errors.ts';
import type { LogRepairer } from './log-repairer.ts';

/** For a caller that cannot repair, this is an ordinary failure to open the log. */
export class LogNeedsRepair extends FatalError {
  /** Holds the directory's lock. The code that catches this error must close it or reopen the log with it. */
  readonly repairer: LogRepairer;

  constructor(message: string, repairer: LogRepairer) {
    super('logDamaged', message);
    this.repairer = repairer;
  }
}
