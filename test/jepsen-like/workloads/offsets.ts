/**
 * W5: acknowledged progress as a register. Each queue of its own topic has one consumer, which takes one
 * message at a time: an acknowledgement of the message at offset n writes n + 1, and whoever describes
 * the group reads it.
 */
import { lane, makeTopic, pauseFor, type Workload } from './workload.ts';

const REGISTERS = [0, 1] as const;
/**
 * An even lane begins at node `number % nodeCount`, and an odd one asks the name servers. Whichever of three nodes is
 * cut off as the leader, a reader stays with it, and one register is written at another node.
 */
const WRITER_LANES = [0, 2] as const;
const READER_LANES = [0, 1, 2, 4] as const;
const GROUP = 'offset-holders';
const READ_PAUSE_MS = 60;
const WRITE_PAUSE_MS = 40;
const FEED_PAUSE_MS = 80;
const topicOf = (register: number): string => `offsets-${register}`;

export const offsetsWorkload: Workload = {
  name: 'offsets',
  topics: REGISTERS.map(topicOf),
  prepare: async (context) => {
    for (const register of REGISTERS) {
      await makeTopic(context, 'offsets', topicOf(register), 1);
    }
  },
  run: async (context) => {
    const counter = { next: 0 };
    const { stopping } = context;
    await Promise.all([
      ...REGISTERS.map((register) =>
        lane(context, 'offsets', 'feeder', WRITER_LANES[register], async (client, random) => {
          const sequence = counter.next++;
          const message = { id: `offsets-${sequence}`, sequence, sizeBytes: 100 };
          await client.send(topicOf(register), [message]);
          await pauseFor(random, FEED_PAUSE_MS, stopping);
        }),
      ),
      ...REGISTERS.map((register) =>
        lane(context, 'offsets', 'writer', WRITER_LANES[register], async (client, random) => {
          const topic = topicOf(register);
          const held = await client.receive(topic, GROUP, { batchSize: 1 });
          if (held !== null && held.length > 0) await client.ack(topic, GROUP, held);
          await pauseFor(random, WRITE_PAUSE_MS, stopping);
        }),
      ),
      ...READER_LANES.map((number) =>
        lane(context, 'offsets', 'reader', number, async (client, random) => {
          await client.readOffsets(topicOf(random.pick(REGISTERS)), GROUP);
          await pauseFor(random, READ_PAUSE_MS, stopping);
        }),
      ),
    ]);
  },
};
