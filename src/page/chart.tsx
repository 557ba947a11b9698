/** A line chart over time. The data is also offered as a table, because screen readers cannot read a canvas. */
import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import { countText } from './format.ts';
import { useWords } from './language.ts';
import { Table, Time } from './parts.tsx';

export interface Point {
  readonly atMs: number;
  readonly value: number;
}

const HEIGHT = 200;
/** Keeps the first few points from being stretched across the chart. */
const SPAN_S_MIN = 60;
/** Rows of the table, the latest ones first. */
const ROWS_MAX = 60;

export function Chart({
  label,
  points,
}: {
  readonly label: string;
  readonly points: readonly Point[];
}): VNode {
  const words = useWords();
  const [isTable, setTable] = useState(false);
  const columns = [
    { title: words.common.time, cell: ({ atMs }: Point) => <Time atMs={atMs} /> },
    { title: label, isNumber: true, cell: ({ value }: Point) => countText(value, words) },
  ];
  return (
    <figure class="chart">
      <figcaption>
        <h2>{label}</h2>
        <button type="button" class="plain" onClick={() => setTable(!isTable)}>
          {isTable ? words.common.asChart : words.common.asTable}
        </button>
      </figcaption>
      {isTable ? (
        <Table
          label={label}
          columns={columns}
          rows={points.toReversed().slice(0, ROWS_MAX)}
          keyOf={({ atMs }) => String(atMs)}
        />
      ) : (
        <Line label={label} points={points} />
      )}
    </figure>
  );
}

function Line({ label, points }: { readonly label: string; readonly points: readonly Point[] }) {
  const words = useWords();
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  // New points update the existing chart, in the effect below.
  useEffect(() => {
    const { current: element } = box;
    if (element === null) return;
    const draw = (): void => {
      plot.current?.destroy();
      plot.current = new uPlot(optionsOf(element, label, words.locale), dataOf(points), element);
    };
    draw();
    const scheme = matchMedia('(prefers-color-scheme: dark)');
    scheme.addEventListener('change', draw);
    const resizing = new ResizeObserver(() => {
      plot.current?.setSize({ width: element.clientWidth, height: HEIGHT });
    });
    resizing.observe(element);
    return () => {
      resizing.disconnect();
      scheme.removeEventListener('change', draw);
      plot.current?.destroy();
      plot.current = null;
    };
  }, [label, words]);
  useEffect(() => plot.current?.setData(dataOf(points)), [points]);
  const last = points.at(-1)?.value ?? 0;
  return (
    <div ref={box} class="line" role="img" aria-label={`${label}: ${countText(last, words)}`} />
  );
}

function dataOf(points: readonly Point[]): uPlot.AlignedData {
  return [points.map(({ atMs }) => atMs / 1_000), points.map(({ value }) => value)];
}

function optionsOf(element: HTMLElement, label: string, locale: string): uPlot.Options {
  const style = getComputedStyle(element);
  const colour = (name: string): string => style.getPropertyValue(name).trim();
  const axis = {
    stroke: colour('--quiet'),
    grid: { stroke: colour('--line'), width: 1 },
    ticks: { show: false },
    font: `12px ${style.fontFamily}`,
  };
  const short = new Intl.NumberFormat(locale, { notation: 'compact', maximumFractionDigits: 1 });
  return {
    width: element.clientWidth,
    height: HEIGHT,
    cursor: { y: false, drag: { x: false, y: false } },
    legend: { show: false },
    scales: {
      x: { range: (_plot, min, max) => [Math.min(min, max - SPAN_S_MIN), max] },
      y: { range: (_plot, _min, max) => [0, Math.max(1, max * 1.1)] },
    },
    axes: [
      {
        ...axis,
        size: 30,
        space: 80,
        values: (_plot, ticks) => ticks.map((tick) => clockText(tick)),
      },
      { ...axis, size: 56, values: (_plot, ticks) => ticks.map((tick) => short.format(tick)) },
    ],
    series: [
      {},
      {
        label,
        stroke: colour('--accent'),
        fill: colour('--accent-faint'),
        width: 2,
        points: { show: false },
      },
    ],
  };
}

function clockText(seconds: number): string {
  const at = new Date(seconds * 1_000);
  const two = (value: number): string => String(value).padStart(2, '0');
  const full = `${two(at.getHours())}:${two(at.getMinutes())}`;
  return at.getSeconds() === 0 ? full : `${full}:${two(at.getSeconds())}`;
}
