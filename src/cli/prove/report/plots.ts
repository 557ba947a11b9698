/** Drawings, most of them on one time axis, as inline SVG. The reports of `prove` and of the fault suite are made of them. */
import { countText } from '../../../base/count-text.ts';
import { escaped } from './html.ts';

const WIDTH = 1_120;
const RIGHT = 16;
export const LANE = 17;
export const PLOT_HEIGHT = 130;
const HEAD_ROOM = 14;
const AXIS_HEIGHT = 20;
const AXIS_STEPS_S = [1, 2, 5, 10, 30, 60, 300, 600, 1_800, 3_600];
const AXIS_TICKS_MAX = 14;
const LATENCY_TICKS_MS = [1, 10, 100, 1_000, 10_000];
const LATENCY_DECADES = 4.2;
const CHARACTER_WIDTH = 6.5;

export const COLORS = {
  ok: '#4c9f70',
  fail: '#e0a23c',
  info: '#c8443b',
  leader: '#2456b3',
  follower: '#b9c6da',
  candidate: '#8f6fc7',
  down: '#f0c9c5',
  fault: '#c8443b',
  line: '#2456b3',
  slow: '#c9742c',
} as const;

export interface Axis {
  readonly endMs: number;
  readonly x: (ms: number) => number;
}

export interface Span {
  readonly beginMs: number;
  readonly endMs: number;
}

export interface FaultBar extends Span {
  /** Faults of one kind share a lane. */
  readonly kind: string;
  readonly targets: readonly string[];
  readonly note: string;
}

export interface Series {
  readonly color: string;
  /** A value of null breaks the line. */
  readonly points: readonly (readonly [atMs: number, value: number | null])[];
}

/** @param left the room for labels */
export function axisTo(endMs: number, left: number): Axis {
  return { endMs, x: (ms) => tenths(left + (Math.max(0, ms) / endMs) * (WIDTH - left - RIGHT)) };
}

export function drawFaults(faults: readonly FaultBar[], axis: Axis): string {
  const kinds = [...new Set(faults.map(({ kind }) => kind))];
  if (kinds.length === 0) return '';
  const lanes = kinds.map((kind, lane) => {
    const bars = faults.filter((fault) => fault.kind === kind).map((one) => bar(one, lane, axis));
    return label(kind, lane, axis) + bars.join('');
  });
  return svg(kinds.length * LANE, lanes.join('\n'), axis);
}

function bar({ beginMs, endMs, targets, note }: FaultBar, lane: number, axis: Axis): string {
  const width = Math.max(2, axis.x(endMs) - axis.x(beginMs));
  const names = targets.join(' ');
  const title = `${names}, ${Math.round(beginMs)} to ${Math.round(endMs)} ms ${note}`;
  const text =
    width > 8 * names.length
      ? `<text x="${axis.x(beginMs) + 4}" y="${lane * LANE + 12}" style="fill:#fff">${escaped(names)}</text>`
      : '';
  const box = { x: axis.x(beginMs), y: lane * LANE + 2, width, height: LANE - 4 };
  return `<g><title>${escaped(title)}</title>${rect(box, COLORS.fault, 0.85)}${text}</g>`;
}

/** The first series is filled. */
export function drawRates(
  series: readonly Series[],
  faults: readonly Shaded[],
  axis: Axis,
): string {
  const { top, y } = scaleOf(series);
  const outline = (series[0]?.points ?? []).map(([ms, rate]) => `${axis.x(ms)},${y(rate ?? 0)}`);
  const area = `<polygon points="${axis.x(0)},${PLOT_HEIGHT} ${outline.join(' ')} ${axis.x(axis.endMs)},${PLOT_HEIGHT}" fill="${COLORS.line}" opacity="0.12"/>`;
  const ticks = [0, top / 2, top].map((rate) => yTick(y(rate), `${countText(rate)}/s`, axis));
  const lines = series.map((each) => line(each, axis, y)).reverse();
  return svg(
    PLOT_HEIGHT,
    shade(faults, PLOT_HEIGHT, axis) + ticks.join('') + area + lines.join(''),
    axis,
  );
}

/** Rates against the offered rate, which takes the place of time in the series and the axis. */
export function drawAgainstOffered(series: readonly Series[], axis: Axis): string {
  const { top, y } = scaleOf(series);
  const rates = [0, top / 2, top].map((rate) => yTick(y(rate), `${countText(rate)}/s`, axis));
  const offered = (series[0]?.points ?? []).map(
    ([rate]) =>
      `<text x="${axis.x(rate)}" y="${PLOT_HEIGHT + 14}" text-anchor="end">${countText(rate)}/s</text>`,
  );
  const dots = series.flatMap(({ color, points }) =>
    points.map(
      ([x, rate]) => `<circle cx="${axis.x(x)}" cy="${y(rate ?? 0)}" r="3" fill="${color}"/>`,
    ),
  );
  const lines = series.map((each) => line(each, axis, y));
  return framed(PLOT_HEIGHT, [...rates, ...offered, ...lines, ...dots].join(''));
}

/** A linear scale from 0 to a round number at or above all values. */
export function scaleOf(series: readonly Series[]) {
  const highest = Math.max(
    10,
    ...series.flatMap(({ points }) => points.map(([, value]) => value ?? 0)),
  );
  const unit = 10 ** Math.floor(Math.log10(highest)) / 5;
  const top = Math.ceil(highest / unit) * unit;
  const y = (value: number): number =>
    tenths(PLOT_HEIGHT - (value / top) * (PLOT_HEIGHT - HEAD_ROOM));
  return { top, y };
}

/** The height of a latency, on a logarithmic scale. */
export function latencyY(ms: number): number {
  const place = Math.min(1, Math.log10(Math.max(1, ms)) / LATENCY_DECADES);
  return Math.round((PLOT_HEIGHT - 4 - place * (PLOT_HEIGHT - HEAD_ROOM)) * 2) / 2;
}

/** @param marks SVG, placed with {@link latencyY} */
export function drawLatencies(marks: string, faults: readonly Shaded[], axis: Axis): string {
  const ticks = LATENCY_TICKS_MS.map((ms) =>
    yTick(latencyY(ms), ms < 1_000 ? `${ms} ms` : `${ms / 1_000} s`, axis),
  );
  return svg(PLOT_HEIGHT, shade(faults, PLOT_HEIGHT, axis) + ticks.join('') + marks, axis);
}

export function line({ color, points }: Series, axis: Axis, y: (value: number) => number): string {
  const steps = points.map(([ms, value], at) => {
    if (value === null) return '';
    return `${points[at - 1]?.[1] == null ? 'M' : 'L'}${axis.x(ms)},${y(value)}`;
  });
  return `<path d="${steps.join('')}" fill="none" stroke="${color}" stroke-width="1.4" stroke-linejoin="round"/>`;
}

export function yTick(y: number, text: string, axis: Axis): string {
  return (
    `<line x1="${axis.x(0)}" x2="${WIDTH - RIGHT}" y1="${y}" y2="${y}" stroke="#e6e9ee"/>` +
    `<text x="${axis.x(0) - 8}" y="${y + 4}" text-anchor="end">${text}</text>`
  );
}

/** The caption is shown where it does not reach the next span. */
export type Shaded = Span & { readonly caption?: string };

export function shade(faults: readonly Shaded[], height: number, axis: Axis): string {
  const marks = faults.map(({ beginMs, caption = '', endMs }, at) => {
    const x = axis.x(beginMs);
    const room = axis.x(faults[at + 1]?.beginMs ?? axis.endMs) - x;
    const text =
      caption !== '' && room > CHARACTER_WIDTH * caption.length
        ? `<text x="${x + 3}" y="10" style="fill:${COLORS.fault}">${escaped(caption)}</text>`
        : '';
    return (
      rect({ x, y: 0, width: Math.max(1, axis.x(endMs) - x), height }, COLORS.fault, 0.08) + text
    );
  });
  return marks.join('');
}

export function rect(
  { x, y, width, height }: Readonly<Record<'x' | 'y' | 'width' | 'height', number>>,
  fill: string,
  opacity = 1,
): string {
  const see = opacity === 1 ? '' : ` opacity="${opacity}"`;
  return `<rect x="${x}" y="${y}" width="${tenths(width)}" height="${height}" fill="${fill}"${see}/>`;
}

export function label(text: string, lane: number, axis: Axis): string {
  return `<text class="label" x="${axis.x(0) - 8}" y="${lane * LANE + 12}" text-anchor="end">${escaped(text)}</text>`;
}

export function svg(height: number, content: string, axis: Axis): string {
  const endS = axis.endMs / 1_000;
  const stepS = AXIS_STEPS_S.find((step) => endS / step <= AXIS_TICKS_MAX) ?? 7_200;
  const ticks: string[] = [];
  for (let s = 0; s <= endS; s += stepS) {
    const x = axis.x(s * 1_000);
    ticks.push(
      `<line x1="${x}" x2="${x}" y1="0" y2="${height}" stroke="#eef0f3"/>` +
        `<text x="${x}" y="${height + 14}" text-anchor="middle">${stepS < 60 ? `${s} s` : `${s / 60} min`}</text>`,
    );
  }
  return framed(height, ticks.join('') + content);
}

function framed(height: number, content: string): string {
  return `<svg viewBox="0 0 ${WIDTH} ${height + AXIS_HEIGHT}" width="${WIDTH}" role="img">${content}</svg>`;
}

function tenths(value: number): number {
  return Math.round(value * 10) / 10;
}
