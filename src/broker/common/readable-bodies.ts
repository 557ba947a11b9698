/**
 * Makes bodies readable for a consumer. Clients of RocketMQ 5 read gzip, classic ones zlib, LZ4 and Zstandard; what a client
 * reads itself goes out as it is stored.
 *
 * Invariants:
 * - An answer is limited by its size after expansion, and always has its first message.
 * - A body that cannot be expanded goes out as it is stored, and alone: a client that fails on it loses no other message.
 */
import {
  compressionOf,
  EXPANDED_SIZE_BYTES_MAX,
  type ExpandedBody,
  type Expansion,
  expandBodies,
} from '../../protocol/compression/compressed-body.ts';
import {
  isBodyCompressed,
  recordFormOf,
  type StoredMessage,
  SYS_FLAG,
} from '../../protocol/message/message-record.ts';
import { CONSUME_LIMITS } from './limits/consume.ts';
import { EXPANDING } from './limits/messages.ts';

export type Reader = 'classic' | 'grpc';

/** Runs `expandBodies` somewhere. @throws BrokerError busy, internal */
export type Expander = (expansion: Expansion) => Promise<readonly ExpandedBody[]>;

type Body = Pick<StoredMessage, 'body' | 'sysFlag'>;

const COMPRESSION_FLAGS = SYS_FLAG.bodyCompressed | SYS_FLAG.bodyIsLz4 | SYS_FLAG.bodyIsZstd;

/** Whether the reader cannot expand the body by itself. */
export function isForeign(message: Body, reader: Reader): boolean {
  if (!isBodyCompressed(message)) return false;
  const compression = compressionOf(message.body);
  if (reader === 'grpc') return compression !== 'gzip';
  return compression === 'gzip' || compression === null;
}

export class ReadableBodies {
  readonly #expand: Expander;

  /** @param expand omitted: decompress on this thread, as simulations do */
  constructor(expand: Expander = async (expansion) => expandBodies(expansion)) {
    this.#expand = expand;
  }

  /** @returns the first messages, as many as fit in one answer */
  async fit(messages: readonly StoredMessage[], reader: Reader): Promise<readonly StoredMessage[]> {
    const foreign = messages.filter((message) => isForeign(message, reader));
    if (foreign.length === 0) return messages;
    const bodies = foreign.map(({ body }) => body);
    const expanded = await this.expand(bodies, reader);
    const fitting: StoredMessage[] = [];
    let [sizeBytes, expandedCount] = [0, 0];
    for (const message of messages) {
      const readable =
        message === foreign[expandedCount] ? withBody(message, expanded[expandedCount++]) : message;
      if (readable === null) return fitting.length > 0 ? fitting : [unexpanded(message, reader)];
      sizeBytes += recordFormOf(readable).sizeBytes;
      if (fitting.length > 0 && sizeBytes > CONSUME_LIMITS.batchSizeBytesMax) break;
      fitting.push(readable);
    }
    return fitting;
  }

  async one(message: StoredMessage, reader: Reader): Promise<StoredMessage> {
    const [readable = message] = await this.fit([message], reader);
    return readable;
  }

  /** The uncompressed body; the stored one if it cannot be decompressed. */
  async plain(message: Body): Promise<Uint8Array> {
    if (!isBodyCompressed(message)) return message.body;
    const [expanded] = await this.expand([message.body], 'classic');
    return expanded?.body ?? message.body;
  }

  /** @returns the first bodies, as many as fit in one answer; none if the first one cannot be expanded */
  expand(bodies: readonly Uint8Array[], reader: Reader): Promise<readonly ExpandedBody[]> {
    const plainSizeBytesMax =
      reader === 'grpc' ? EXPANDING.grpcBodySizeBytesMax : EXPANDED_SIZE_BYTES_MAX;
    return this.#expand({ bodies, plainSizeBytesMax, roomBytes: CONSUME_LIMITS.batchSizeBytesMax });
  }
}

function withBody(
  message: StoredMessage,
  expanded: ExpandedBody | undefined,
): StoredMessage | null {
  if (expanded === undefined) return null;
  const flags = expanded.isGzip ? SYS_FLAG.bodyCompressed : 0;
  const sysFlag = (message.sysFlag & ~COMPRESSION_FLAGS) | flags;
  return { ...message, body: expanded.body, sysFlag };
}

/**
 * Passes on a body that cannot be expanded. A gRPC client fails the message, which then becomes a dead letter. The classic
 * Java client would drop it silently and save an offset beyond it, so for classic readers the compression flag is cleared
 * and the body reaches the listener.
 */
function unexpanded(message: StoredMessage, reader: Reader): StoredMessage {
  return reader === 'grpc'
    ? message
    : { ...message, sysFlag: message.sysFlag & ~COMPRESSION_FLAGS };
}
