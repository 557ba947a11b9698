import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import type { NodeHealth } from '../../../../protocol/admin/admin-report.ts';
import { verbatim, worded } from '../../../../protocol/failures/reasons.ts';
import { checkOf, perNode } from './check-builder.ts';

const DAY_MS = 24 * 3_600_000;

/** Shows the age of the cluster key, and warns of an unfinished rotation. null if no member reports a key file. */
export function keyCheck(healths: readonly NodeHealth[], nowMs: number): Check | null {
  const files = healths.flatMap(({ nodeId, security }) =>
    security?.keyFile === undefined ? [] : [{ nodeId, ...security.keyFile }],
  );
  const key = files[0]?.keys[0];
  if (key === undefined) return null;
  const bad = files.filter(({ keys, problem }) => keys.length > 1 || problem !== undefined);
  // A bare key has no date, but is no younger than its oldest file.
  const sinceMs = key.madeAtMs ?? Math.min(...files.map(({ writtenAtMs }) => writtenAtMs));
  const age = {
    keyId: key.id,
    generation: key.generation,
    days: Math.max(0, Math.floor((nowMs - sinceMs) / DAY_MS)),
  };
  return checkOf('clusterKey', bad.length > 0 ? 'warning' : 'ok', {
    subject: bad[0]?.nodeId ?? null,
    observed:
      bad.length === 0
        ? worded(key.madeAtMs === undefined ? 'keyAgeAtLeast' : 'keyAge', age)
        : perNode(bad, ({ keys, problem }) =>
            problem === undefined
              ? worded('acceptsKeys', { keyIds: keys.map(({ id }) => id).join(', ') })
              : verbatim(problem),
          ),
    limit: worded('needsOneKey'),
    remedy: worded('finishKeyRotation'),
  });
}
