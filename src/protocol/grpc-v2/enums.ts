/**
 * Numbers of the enums in proto/apache/rocketmq/v2 that the endpoint speaks. Enums are decoded as
 * numbers, so unknown values of newer clients pass through unharmed.
 */
import { MESSAGE_TYPES } from '../message/message-types.ts';

export const MESSAGE_TYPE = { unspecified: 0, ...MESSAGE_TYPES } as const;

export const PERMISSION = { none: 1, read: 2, write: 3, readWrite: 4 } as const;
export const ADDRESS_SCHEME = { ipv4: 1, ipv6: 2, domainName: 3 } as const;
export const FILTER_TYPE = { unspecified: 0, tag: 1, sql: 2 } as const;
export const DIGEST_TYPE = { unspecified: 0, crc32: 1, md5: 2, sha1: 3 } as const;
export const ENCODING = { unspecified: 0, identity: 1, gzip: 2 } as const;
export const RESOLUTION = { unspecified: 0, commit: 1, rollback: 2 } as const;
/** `beginning` is 0. */
export const QUERY_OFFSET_POLICY = { beginning: 0, end: 1, timestamp: 2 } as const;
export const CLIENT_TYPE = {
  producer: 1,
  simpleConsumer: 3,
  litePushConsumer: 5,
  liteSimpleConsumer: 6,
} as const;
export const LITE_ACTION = {
  partialAdd: 0,
  partialRemove: 1,
  completeAdd: 2,
  completeRemove: 3,
} as const;
export const OFFSET_POLICY = { last: 0, min: 1, max: 2 } as const;
export const LANGUAGE = { python: 6, nodeJs: 8 } as const;
