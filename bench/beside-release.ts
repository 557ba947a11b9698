/** Sends of the official gRPC client for Java to this build and to version 0.1.0, in alternating rounds. */
import { Missing } from '../test/interop/foreign-programs.ts';
import { type Owner, owning } from '../test/interop/owner.ts';
import { TestCluster, type TestClusterOptions } from '../test/interop/test-cluster.ts';
import { releasedProgram, whyNoReleasedProgram } from '../test/upgrade/released-program.ts';
import { startJavaLoad } from './peers/java-load.ts';
import { IN_FLIGHT, type SendResult, warmUp } from './peers/peer.ts';
import { BENCH_SEGMENT_SIZE_BYTES } from './produce.ts';

const ROUND_COUNT = 7;
const TIMEOUT_MS = 900_000;

export interface ReleaseRound {
  readonly own: SendResult;
  readonly released: SendResult;
  readonly ratio: number;
}

/** A text says what the machine lacks. */
export type ReleaseComparison = readonly ReleaseRound[] | string;

export async function compareWithRelease(
  seconds: number,
  bodySizeBytes: number,
): Promise<ReleaseComparison> {
  const whyNot = whyNoReleasedProgram();
  if (whyNot !== false) return whyNot;
  const { binFolder } = releasedProgram();
  const rounds: ReleaseRound[] = [];
  const start = async (owner: Owner, options: TestClusterOptions) => {
    const cluster = await TestCluster.start({
      ...options,
      segmentSizeBytes: BENCH_SEGMENT_SIZE_BYTES,
    });
    owner.after(() => cluster.close());
    const address = cluster.nodes.map(({ grpc }) => grpc).join(';');
    const load = await startJavaLoad(owner, 'GrpcClient', { address, bodySizeBytes });
    await warmUp(load, IN_FLIGHT);
    return () => load.send(IN_FLIGHT, seconds);
  };
  try {
    await owning(async (owner) => {
      const sendToReleased = await start(owner, { binFolderOf: () => binFolder });
      const sendToOwn = await start(owner, {});
      while (rounds.length < ROUND_COUNT) {
        const [released, own] = [await sendToReleased(), await sendToOwn()];
        rounds.push({ own, released, ratio: own.messagesPerSecond / released.messagesPerSecond });
      }
    }, TIMEOUT_MS);
  } catch (error) {
    if (!(error instanceof Missing)) throw error;
    return error.message;
  }
  return rounds;
}
