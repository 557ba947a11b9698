/** SIGKILL of the leader under the load of official clients of other languages. */
import { javaProgram, pythonProgram, rustProgram } from '../helpers/foreign-programs.ts';
import { outlivesTheLeader, testWith } from '../helpers/foreign-scenes.ts';

testWith(
  await javaProgram('5.2.2'),
  'kill -9 of the leader: no send of the Java client fails, nothing is lost or stored twice, all is consumed',
  outlivesTheLeader,
);
testWith(
  await rustProgram(),
  'kill -9 of the leader: a Rust program that sends again loses nothing, and nothing is stored twice',
  outlivesTheLeader,
);
testWith(
  await pythonProgram(),
  'kill -9 of the leader: no send of the Python client fails, nothing is lost or stored twice, all is consumed',
  outlivesTheLeader,
);
