/**
 * Makes bodies readable for a consumer. All classic clients read zlib, so it goes out to them as it is stored. Clients of
 * RocketMQ 5 agree on no format, so only a large body stays compressed for them (front/grpc/consume/unreadable.ts).
 *
 * Invariants:
 * - An answer is limited by its size after expansion, and always has its first message.
 * - A body that cannot be expanded comes as it is stored, and alone. The port decides whether its client gets it.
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

/** Whether some clients of the reader's protocol cannot expand the body. */
export function isForeign(message: Body, reader: Reader): boolean {
  return isBodyCompressed(message) && (reader === 'grpc' || compressionOf(message.body) !== 'zlib');
}

export interface Verified {
  /** The first bodies, expanded: as many as are valid and fit in one answer. */
  readonly plain: readonly Uint8Array[];
  /** Otherwise the next body, if there is one, is beyond a limit. */
  readonly isNextDamaged: boolean;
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
    const expanded = await this.#expandFor(reader, bodies);
    const fitting: StoredMessage[] = [];
    let [sizeBytes, expandedCount] = [0, 0];
    for (const message of messages) {
      const readable =
        message === foreign[expandedCount] ? withBody(message, expanded[expandedCount++]) : message;
      if (readable === null && fitting.length > 0) break;
      if (readable === null)
        return [
          reader === 'classic' && expanded[0]?.form === 'damaged' ? unmarked(message) : message,
        ];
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
    return (await this.verify([message.body])).plain[0] ?? message.body;
  }

  async verify(bodies: readonly Uint8Array[]): Promise<Verified> {
    const expanded = await this.#expandFor('classic', bodies);
    const plain = expanded.filter(({ form }) => form === 'plain').map(({ body }) => body);
    return { plain, isNextDamaged: plain.length < expanded.length };
  }

  /** Like `verify`, for bodies that go out as they are stored. */
  async check(bodies: readonly Uint8Array[]) {
    const checked = await this.#expandFor('classic', bodies, true);
    const validCount = checked.filter(({ form }) => form === 'plain').length;
    return { validCount, isNextDamaged: validCount < checked.length };
  }

  #expandFor(reader: Reader, bodies: readonly Uint8Array[], dropsBytes = false) {
    const plainSizeBytesMax =
      reader === 'grpc' ? EXPANDING.grpcBodySizeBytesMax : EXPANDED_SIZE_BYTES_MAX;
    const roomBytes = CONSUME_LIMITS.batchSizeBytesMax;
    return this.#expand({ bodies, dropsBytes, plainSizeBytesMax, roomBytes });
  }
}

function withBody(
  message: StoredMessage,
  expanded: ExpandedBody | undefined,
): StoredMessage | null {
  if (expanded === undefined || expanded.form === 'damaged') return null;
  const flags = expanded.form === 'gzip' ? SYS_FLAG.bodyCompressed : 0;
  const sysFlag = (message.sysFlag & ~COMPRESSION_FLAGS) | flags;
  return { ...message, body: expanded.body, sysFlag };
}

/**
 * The classic Java client drops a message whose body it fails to expand, and saves an offset beyond it. Without the mark, the
 * stored bytes reach the listener.
 */
export function unmarked(message: StoredMessage): StoredMessage {
  return { ...message, sysFlag: message.sysFlag & ~COMPRESSION_FLAGS };
}
