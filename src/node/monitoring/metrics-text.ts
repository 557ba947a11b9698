/**
 * Prometheus text exposition format 0.0.4. Values are read when the page is asked for, so a family
 * is a list of samples and nothing is registered. Names and help are literals of ours; label values
 * may be anything and are escaped.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';

export const METRICS_CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

export interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

export type Bucket = readonly [upperBound: number, countAtOrBelow: number];

export interface HistogramReading {
  /** Cumulative buckets in ascending order of upper bound. The bucket for infinity is added. */
  readonly buckets: readonly Bucket[];
  readonly count: number;
  readonly sum: number;
}

/** Formatting this many lines takes about 5 ms. */
const LINES_PER_TURN = 1_000;

/** Samples may be made on demand, when the page is written. */
type Samples = Iterable<Sample>;

export class MetricsText {
  readonly #parts: Iterable<string>[] = [];

  counter(name: string, help: string, value: number | Samples): void {
    this.#family(name, 'counter', help, value);
  }

  gauge(name: string, help: string, value: number | Samples): void {
    this.#family(name, 'gauge', help, value);
  }

  /** Each sample has the label `quantile`. */
  summary(name: string, help: string, quantiles: Samples): void {
    this.#family(name, 'summary', help, quantiles);
  }

  histogram(name: string, help: string, { buckets, count, sum }: HistogramReading): void {
    const finite = buckets.filter(([upperBound]) => upperBound !== Number.POSITIVE_INFINITY);
    this.#parts.push([
      ...headOf(name, 'histogram', help),
      ...finite.map(([bound, below]) => lineOf(`${name}_bucket`, { le: numberText(bound) }, below)),
      lineOf(`${name}_bucket`, { le: '+Inf' }, count),
      lineOf(`${name}_sum`, {}, sum),
      lineOf(`${name}_count`, {}, count),
    ]);
  }

  /** The page, made in one turn. */
  toString(): string {
    return this.#parts.flatMap((lines) => [...lines]).join('');
  }

  /** The page, which may have 200,000 lines. Other work runs between its pieces. */
  async toBytes(): Promise<Buffer> {
    const pieces: Buffer[] = [];
    const open: string[] = [];
    for (const lines of this.#parts) {
      for (const line of lines) {
        if (open.push(line) < LINES_PER_TURN) continue;
        pieces.push(Buffer.from(open.splice(0).join('')));
        await nextTurn();
      }
    }
    return Buffer.concat([...pieces, Buffer.from(open.join(''))]);
  }

  #family(
    name: string,
    type: 'counter' | 'gauge' | 'summary',
    help: string,
    value: number | Samples,
  ): void {
    const samples = typeof value === 'number' ? [{ labels: {}, value }] : value;
    const lines = lazily(samples, (sample) => lineOf(name, sample.labels, sample.value));
    this.#parts.push(headOf(name, type, help), lines);
  }
}

/** Like `map`, but each result is made when it is read. */
export function lazily<T, Made>(items: Iterable<T>, make: (item: T) => Made): Iterable<Made> {
  return {
    *[Symbol.iterator]() {
      for (const item of items) yield make(item);
    },
  };
}

function headOf(name: string, type: string, help: string): readonly string[] {
  return [`# HELP ${name} ${escaped(help)}\n`, `# TYPE ${name} ${type}\n`];
}

function lineOf(name: string, labels: Sample['labels'], value: number): string {
  const pairs = Object.entries(labels).map(
    ([label, text]) => `${label}="${escaped(text).replaceAll('"', '\\"')}"`,
  );
  const labelText = pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
  return `${name}${labelText} ${numberText(value)}\n`;
}

function escaped(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n');
}

function numberText(value: number): string {
  if (value === Number.POSITIVE_INFINITY) return '+Inf';
  return value === Number.NEGATIVE_INFINITY ? '-Inf' : String(value);
}
