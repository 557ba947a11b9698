/** The worker thread of expander.ts. It answers requests in order. */
import { parentPort } from 'node:worker_threads';
import { EXPANDING } from '../../broker/common/limits/messages.ts';
import {
  type ExpandedBody,
  type Expansion,
  expandBodies,
} from '../../protocol/compression/compressed-body.ts';
import { ZSTD_TIMEOUT_MS } from '../../protocol/compression/zstd-frame.ts';
import { packed } from './packed-bodies.ts';

const US_PER_MS = 1_000;

parentPort?.on('message', (expansion: Expansion) => {
  const expanded = expand(expansion);
  const { buffer, bodies } = packed(expanded.map(({ body }) => body));
  const own = expanded.map(({ form }, at) => ({ body: bodies[at], form }));
  parentPort?.postMessage(own, [buffer]);
});

/**
 * On an overloaded machine a valid body can time out. It is retried with twice the time until the process has used its
 * CPU allowance.
 */
function expand(expansion: Expansion): readonly ExpandedBody[] {
  for (let timeoutMs = ZSTD_TIMEOUT_MS; ; timeoutMs *= 2) {
    const [beganMs, cpuBefore] = [performance.now(), process.cpuUsage()];
    const tookMs = (): number => performance.now() - beganMs;
    const isLate = (): boolean => tookMs() >= EXPANDING.answerMsMax;
    const expanded = expandBodies(expansion, { isLate, timeoutMs });
    if (expanded.length > 0 || tookMs() < timeoutMs / 2) return expanded;
    const { system, user } = process.cpuUsage(cpuBefore);
    if (system + user >= EXPANDING.bodyCpuMsMax * US_PER_MS) return expanded;
  }
}
