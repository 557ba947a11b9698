/**
 * The flags with which Node.js is launched for a broker (ADR-13). `node --v8-options` describes them.
 *
 * A broker's heap is small and steady, so V8 allows it to grow by only about 10 MiB between full collections. Buffers count
 * against that room, and a busy broker fills it several times a second.
 */
export const COMMON_FLAG = '--heap-growing-percent=300';

/**
 * V8 collects young buffers when they take four times this size, and makes a full collection when all have grown by 64 MiB.
 * With the default of Node.js 24, the full collection always comes first. Node.js 20 and 26 refuse the flag.
 */
export const NODE_24_FLAG = '--scavenger-max-new-space-capacity-mb=8';

/** For the Node.js that runs this process. */
export const BROKER_NODE_FLAGS: readonly string[] = process.version.startsWith('v24.')
  ? [NODE_24_FLAG, COMMON_FLAG]
  : [COMMON_FLAG];
