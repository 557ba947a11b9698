/** The part of the page's API (api.ts) that is about downloads. */

export interface MessageQuery {
  readonly topic: string;
  readonly id: string;
  readonly storedMs: string;
  readonly queueOffset: string;
  readonly brokerGroup?: string;
}

/** One line of a downloaded file. The fields are those of `mq-raft consume -o json`. */
export type WholeMessage = Readonly<Record<string, unknown>>;
