/** SIGKILL of the leader under the load of the classic Java client. */
import { classicJavaProgram } from '../helpers/foreign-programs.ts';
import { outlivesTheLeader, testWith } from '../helpers/foreign-scenes.ts';

/** Sends in flight at a time, in ClassicClient.java. */
const LANES = 8;

testWith(
  await classicJavaProgram('5.5.0'),
  'kill -9 of the leader: no send of the classic Java client 5.5.0 fails, nothing is lost or stored twice',
  outlivesTheLeader,
);

// The kernel closes the sockets of a killed process with FIN unless they have unread data, and version 4 reacts only to a
// reset. A send in flight then uses up its whole timeout and is not retried.
testWith(
  await classicJavaProgram('4.9.8'),
  'kill -9 of the leader: at most the sends in flight of the classic Java client 4.9.8 time out, nothing is lost or stored twice',
  (program, t) => outlivesTheLeader({ ...program, timeoutsMax: LANES }, t),
);
