/** Bounds of expanding compressed bodies. */
import { KIB, MIB } from '../../../base/sizes.ts';

export const EXPANDING = {
  /** Several official gRPC clients read no message above 4 MiB, with its envelope. A larger body goes out as gzip. */
  grpcBodySizeBytesMax: 4 * MIB - 64 * KIB,
  /** Then an answer goes out with the bodies that are ready, and others have their turn. */
  answerMsMax: 100,
  /** A body that is not expanded after so much processor time cannot be: the largest good one needs a fifth. */
  bodyCpuMsMax: 1_000,
  /** Compressed bodies that wait for the thread. */
  waitingSizeBytesMax: 128 * MIB,
} as const;
