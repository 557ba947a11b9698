/** A problem in a configuration. All problems are reported together, so that one attempt to start finds them all. */
import { excerpt } from '../base/excerpt.ts';

export interface Problem {
  /** `broker.yaml:12`, `--grpc`, `MQ_RAFT_BROKER_GRPC`, or the key where nothing was given. */
  readonly where: string;
  readonly what: string;
  /** A suggested correction; null if there is none. */
  readonly hint: string | null;
}

export function problem(where: string, what: string, hint: string | null = null): Problem {
  return { where, what: excerpt(what), hint };
}

export function problemText({ where, what, hint }: Problem): string {
  return `${where}: ${what}${hint === null ? '' : ` (${hint})`}`;
}
