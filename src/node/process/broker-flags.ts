/**
 * The flags with which Node.js is launched for a broker (ADR-13). `node --v8-options` describes them.
 *
 * A broker's heap is small and steady, so V8 allows it to grow by only about 10 MiB between full collections. Buffers count
 * against that room, and a busy broker fills it several times a second.
 */
export const BROKER_NODE_FLAGS: readonly string[] = ['--heap-growing-percent=300'];
