/** Requests of tools that do not apply to these brokers. Each refusal says what to use instead. */
const CLEANUP =
  'The group deletes old messages and their indexes by itself, as its retention settings say.';
const REPLICATION = 'Replicas follow Raft. Their state is shown by: mq-raft status.';

/** By request code of RocketMQ. */
const SENTENCES: ReadonlyMap<number, string> = new Map([
  [25, 'The settings of a node are in its own file: mq-raft config show FILE.'],
  [223, 'The offsets of a group are shown by: mq-raft group describe GROUP.'],
  [306, CLEANUP],
  [316, CLEANUP],
  [321, 'Queues have no files of their own. To read one: mqadmin printMsgByQueue.'],
  [329, CLEANUP],
  [513, 'There are no static topics. A queue stays in its broker group when nodes are replaced.'],
  [907, REPLICATION],
  [908, REPLICATION],
  [1007, REPLICATION],
]);

export function refusalOf(code: number): string {
  return SENTENCES.get(code) ?? `request type ${code} not supported`;
}
