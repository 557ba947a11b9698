/** Drawings on one common time axis, as inline SVG: faults, nodes, operations, throughput, latency. */
import {
  type Axis,
  axisTo,
  COLORS,
  drawFaults as drawBars,
  drawLatencies,
  drawRates,
  LANE,
  label,
  latencyY,
  rect,
  shade,
  svg,
} from '../../../src/cli/prove/report/plots.ts';
import type { Evidence, FaultLine } from '../history/evidence.ts';
import { isVerb, type Outcome } from '../history/operation.ts';

const LABEL_ROOM = 164;
const BUCKET_MS = 500;

export function axisOf({ operations, summary }: Evidence): Axis {
  const lastMs = operations.reduce((last, each) => Math.max(last, each.endMs), 1_000);
  return axisTo(Math.max(summary.seconds * 1_000, lastMs), LABEL_ROOM);
}

function real(faults: readonly FaultLine[]): readonly FaultLine[] {
  return faults.filter(({ skipped }) => skipped === null);
}

/** Faults that took place, one lane for each kind. */
export function drawFaults({ faults }: Evidence, axis: Axis): string {
  return drawBars(real(faults), axis);
}

/** Who led, who followed, who was not there. */
export function drawNodes(evidence: Evidence, axis: Axis): string {
  const came = new Set(evidence.nodes.map(({ node }) => node));
  const spares = evidence.plan.spares.filter((node) => came.has(node));
  const lanes = [...evidence.plan.nodes, ...spares].map((node, lane) => {
    const row = { y: lane * LANE + 2, height: LANE - 4 };
    const seen = evidence.statuses.filter((status) => status.node === node);
    const marks = seen.map(({ atMs, role, serving }, i) => {
      const untilMs = Math.min(seen[i + 1]?.atMs ?? atMs + 400, atMs + 900);
      const color =
        role === 'leader'
          ? serving
            ? COLORS.leader
            : COLORS.candidate
          : role === 'follower'
            ? COLORS.follower
            : COLORS.candidate;
      const width = axis.x(untilMs) - axis.x(atMs) + 0.3;
      return rect({ ...row, x: axis.x(atMs), width }, color);
    });
    const ground = rect(
      { ...row, x: axis.x(0), width: axis.x(axis.endMs) - axis.x(0) },
      COLORS.down,
    );
    return label(node, lane, axis) + ground + marks.join('');
  });
  return svg(lanes.length * LANE, lanes.join('\n'), axis);
}

/** What each client did: one lane for each, the worst outcome of each moment on top. */
export function drawOperations({ operations, faults }: Evidence, axis: Axis): string {
  const clients = new Map<string, (typeof operations)[number][]>();
  for (const operation of operations.filter(({ endMs }) => endMs >= 0)) {
    // Names end in a number of the life of the client, or of its process.
    const name = operation.client.replace(/[.\d]*$/, '').replace(/-final-.*/, '-final');
    const of = clients.get(name) ?? [];
    of.push(operation);
    clients.set(name, of);
  }
  const order: readonly Outcome[] = ['ok', 'fail', 'info'];
  const lanes = [...clients].map(([name, all], lane) => {
    const marks = order.flatMap((outcome) => {
      const merged = mergedSpans(
        all
          .filter((each) => each.outcome === outcome)
          .map(({ startMs, endMs }) => [axis.x(startMs), axis.x(endMs)]),
      );
      return merged.map(([from, to]) =>
        rect(
          { x: from, y: lane * LANE + 3, width: Math.max(0.8, to - from), height: LANE - 6 },
          COLORS[outcome],
        ),
      );
    });
    return label(name, lane, axis) + marks.join('');
  });
  const height = lanes.length * LANE;
  return svg(height, shade(real(faults), height, axis) + lanes.join('\n'), axis);
}

/** Neighbours closer than half a pixel are one mark: a page of thousands of operations stays small. */
function mergedSpans(spans: readonly (readonly [number, number])[]): [number, number][] {
  const merged: [number, number][] = [];
  for (const [from, to] of [...spans].sort((a, b) => a[0] - b[0])) {
    const last = merged.at(-1);
    if (last !== undefined && from - last[1] < 0.5) last[1] = Math.max(last[1], to);
    else merged.push([from, to]);
  }
  return merged;
}

export function drawThroughput({ operations, faults }: Evidence, axis: Axis): string {
  const buckets = new Array<number>(Math.ceil(axis.endMs / BUCKET_MS)).fill(0);
  for (const { action, outcome, endMs } of operations.filter(isVerb('send'))) {
    const at = Math.min(buckets.length - 1, Math.floor(endMs / BUCKET_MS));
    if (outcome === 'ok') buckets[at]! += action.messages.length; // within the buckets
  }
  const points = buckets.map(
    (count, i) => [(i + 0.5) * BUCKET_MS, (count * 1_000) / BUCKET_MS] as const,
  );
  return drawRates([{ color: COLORS.line, points }], real(faults), axis);
}

/** Each operation a dot, on a logarithmic scale. */
export function drawLatency({ operations, faults }: Evidence, axis: Axis): string {
  const dots = new Map<string, string>();
  for (const { startMs, endMs, outcome } of operations.filter(isVerb('send'))) {
    const place = `${Math.round(axis.x(endMs) * 2) / 2},${latencyY(endMs - startMs)}`;
    // One dot for a place, and the worse outcome wins.
    if (outcome !== 'ok' || !dots.has(place)) dots.set(place, COLORS[outcome]);
  }
  const marks = [...dots].map(([place, color]) => {
    const [cx, cy] = place.split(',');
    return `<circle cx="${cx}" cy="${cy}" r="1.3" fill="${color}" opacity="0.7"/>`;
  });
  return drawLatencies(marks.join(''), real(faults), axis);
}
