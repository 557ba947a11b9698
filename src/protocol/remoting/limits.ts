/** Limits of a frame. The first two are RocketMQ's or follow from them. */
import { KIB, MIB } from '../../base/sizes.ts';

export const FRAME_LIMITS = {
  sizeBytesMax: 16 * MIB,
  /** Fits 32 KiB of properties, even though JSON writes each control character as six characters. */
  headerSizeBytesMax: 256 * KIB,
  fieldCountMax: 256,
  /** Incomplete frames on all connections of a port together. */
  unfinishedBytesMax: 128 * MIB,
} as const;
