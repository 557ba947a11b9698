/** A line chart over time. The data is also offered as a table, because screen readers cannot read a canvas. */
import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import type { HistoryPoint } from './api-cluster.ts';
import { rateText, timeText } from './format.ts';
import { useWords } from './language.ts';
import { Table, Time } from './parts.tsx';
import type { Words } from './words.ts';

export type Series = Exclude<keyof HistoryPoint, 'atMs'>;

interface Lines {
  readonly label: string;
  readonly points: readonly HistoryPoint[];
  /** One or two series. */
  readonly series: readonly Series[];
}

const HEIGHT = 200;
/** Keeps the first few points from being stretched across the chart. */
const SPAN_S_MIN = 300;

export function Chart({ label, points, series }: Lines): VNode {
  const words = useWords();
  const [isTable, setTable] = useState(false);
  const columns = [
    { title: words.common.time, cell: ({ atMs }: HistoryPoint) => <Time atMs={atMs} /> },
    ...series.map((name) => ({
      title: words.history[name],
      isNumber: true,
      cell: (point: HistoryPoint) => valueText(point[name], words),
    })),
  ];
  return (
    <figure class="chart card">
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
          rows={points.toReversed()}
          keyOf={({ atMs }) => String(atMs)}
        />
      ) : (
        <Line label={label} points={points} series={series} />
      )}
    </figure>
  );
}

function valueText(value: number | null | undefined, words: Words): string {
  return value === null || value === undefined ? words.common.unknown : rateText(value, words);
}

function Line({ label, points, series }: Lines): VNode {
  const words = useWords();
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const [pointedAt, setPointedAt] = useState<number | null>(null);
  const data = useRef<uPlot.AlignedData>([[]]);
  data.current = [
    points.map(({ atMs }) => atMs / 1_000),
    ...series.map((name) => points.map((point) => point[name])),
  ];
  // New points update the existing chart, in the effect below.
  useEffect(() => {
    const { current: element } = box;
    if (element === null) return;
    const hooks = { setCursor: [({ cursor }: uPlot) => setPointedAt(cursor.idx ?? null)] };
    const draw = (): void => {
      plot.current?.destroy();
      const options = { ...optionsOf(element, series.length, words.locale), hooks };
      plot.current = new uPlot(options, data.current, element);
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
  }, [words]);
  useEffect(() => plot.current?.setData(data.current), [points]);
  const shown = points.at(pointedAt ?? -1);
  return (
    <>
      <p class="legend">
        {series.map((name) => (
          <span class="series" key={name}>
            {words.history[name]} <b>{valueText(shown?.[name], words)}</b>
          </span>
        ))}
        {shown !== undefined && <span>{timeText(shown.atMs).split(' ')[1]}</span>}
      </p>
      <div ref={box} class="line" role="img" aria-label={label} />
    </>
  );
}

function optionsOf(element: HTMLElement, lineCount: number, locale: string): uPlot.Options {
  const style = getComputedStyle(element);
  const colour = (name: string): string => style.getPropertyValue(name).trim();
  const axis = {
    stroke: colour('--quiet'),
    grid: { stroke: colour('--line'), width: 1 },
    ticks: { show: false },
    font: `12px ${style.fontFamily}`,
  };
  const line = { width: 2, points: { show: false } };
  const short = new Intl.NumberFormat(locale, { notation: 'compact', maximumFractionDigits: 2 });
  return {
    width: element.clientWidth,
    height: HEIGHT,
    cursor: { y: false, drag: { x: false, y: false } },
    legend: { show: false },
    scales: {
      x: { range: (_plot, min, max) => [Math.min(min, max - SPAN_S_MIN), max] },
      y: { range: (_plot, _min, max) => [0, Math.max(1, (max ?? 0) * 1.1)] },
    },
    axes: [
      {
        ...axis,
        size: 30,
        space: 80,
        values: (_plot, ticks) => ticks.map((tick) => clockText(tick)),
      },
      { ...axis, size: 48, values: (_plot, ticks) => ticks.map((tick) => short.format(tick)) },
    ],
    series: [
      {},
      { ...line, stroke: colour('--accent'), fill: colour('--accent-faint') },
      { ...line, stroke: colour('--second'), dash: [6, 4] },
    ].slice(0, 1 + lineCount),
  };
}

function clockText(seconds: number): string {
  const at = new Date(seconds * 1_000);
  const two = (value: number): string => String(value).padStart(2, '0');
  const full = `${two(at.getHours())}:${two(at.getMinutes())}`;
  return at.getSeconds() === 0 ? full : `${full}:${two(at.getSeconds())}`;
}
