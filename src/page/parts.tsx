/** Components shared by the views. User-supplied text goes through `Foreign`, and is never treated as markup. */
import type { ComponentChildren, VNode } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import type { FailureReason } from '../protocol/failure-reason.ts';
import type { Paged, SilentGroup } from './api-cluster.ts';
import type { Live } from './ask.ts';
import { countText, durationText, errorText, failureText, plainText, timeText } from './format.ts';
import { useWords } from './language.ts';
import { linkTo, type Place, stayWith } from './place.ts';
import type { View } from './view-names.ts';

/** User-supplied text such as names, keys and bodies, with its text direction isolated. */
export function Foreign({ text }: { readonly text: string }): VNode {
  return <bdi class={/^\S+$/.test(text) ? 'foreign name' : 'foreign'}>{plainText(text)}</bdi>;
}

/** A sentence of the server, in the page's language. It may quote users' text. */
export function Said({
  text,
  reason,
}: {
  readonly text: string;
  readonly reason?: FailureReason | undefined;
}): VNode {
  return <bdi class="foreign">{plainText(failureText({ message: text, reason }, useWords()))}</bdi>;
}

export type Tone = 'good' | 'warn' | 'bad' | 'quiet';
/** Shown beside the colour, for colour-blind users. */
const SIGNS: Readonly<Record<Tone, string>> = { good: '✓', warn: '!', bad: '✕', quiet: '·' };

export function Mark({ tone, text }: { readonly tone: Tone; readonly text: string }): VNode {
  return (
    <span class={`mark ${tone}`}>
      <span class="sign" aria-hidden="true">
        {SIGNS[tone]}
      </span>
      {text}
    </span>
  );
}

export function Time({ atMs }: { readonly atMs: number }): VNode {
  // A producer may claim a time beyond the range of Date.
  const iso: string | null = new Date(atMs).toJSON();
  if (iso === null) return <span>{atMs}</span>;
  return (
    <time dateTime={iso} title={iso}>
      {timeText(atMs)}
    </time>
  );
}

/** `3 minutes ago`, or `in 2 hours`. */
export function Since({ atMs, nowMs }: { readonly atMs: number; readonly nowMs: number }): VNode {
  const words = useWords();
  const { ago, in: later } = words.common;
  const duration = durationText(Math.abs(nowMs - atMs), words);
  return (
    <time dateTime={new Date(atMs).toISOString()} title={timeText(atMs)}>
      {atMs <= nowMs ? ago(duration) : later(duration)}
    </time>
  );
}

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  readonly isNumber?: boolean;
  /** Left out on a phone. */
  readonly isExtra?: boolean;
  /** Has a line of its own on a phone. */
  readonly isWide?: boolean;
}

export interface TableProps<Row> {
  /** The label for screen readers. */
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly keyOf: (row: Row) => string;
}

export function Table<Row>({ columns, keyOf, label, rows }: TableProps<Row>): VNode {
  const classOf = ({ isExtra, isNumber, isWide }: Column<Row>): string =>
    `${isNumber === true ? 'number' : ''} ${isExtra === true ? 'extra' : ''} ${isWide === true ? 'wide' : ''}`;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users must be able to scroll a wide table
    <section class="scroll" tabIndex={0} aria-label={label}>
      <table>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.title} scope="col" class={classOf(column)}>
                {column.title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={keyOf(row)}>
              {columns.map((column) => (
                <td key={column.title} class={classOf(column)}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

/** Shown below a truncated list. */
export function Rest({ count, shown }: { readonly count: number; readonly shown: number }) {
  const words = useWords();
  if (count <= shown) return null;
  return <p class="quiet">{words.common.more(count - shown)}</p>;
}

export function NameLink({ name, view }: { readonly name: string; readonly view: View }): VNode {
  return (
    <a href={linkTo(view, name)}>
      <Foreign text={name} />
    </a>
  );
}

/** The headline of a view, with its buttons. */
export function Head({
  children,
  title,
}: {
  readonly title: string;
  readonly children: ComponentChildren;
}): VNode {
  return (
    <div class="head">
      <h1 tabIndex={-1}>
        <Foreign text={title} />
      </h1>
      <div class="buttons start">{children}</div>
    </div>
  );
}

export function Empty({ children }: { readonly children: ComponentChildren }): VNode {
  return <div class="empty">{children}</div>;
}

/** A shell command. */
export function Command({ text }: { readonly text: string }): VNode {
  return <code class="command">{text}</code>;
}

/** Shows a notice while an answer is missing, stale or partial. */
export function Answered<Answer>({
  children,
  live,
  silent = [],
}: {
  readonly live: Pick<Live<Answer>, 'answer' | 'error'>;
  readonly silent?: readonly SilentGroup[];
  readonly children: (answer: Answer) => ComponentChildren;
}): VNode {
  const words = useWords();
  const { common } = words;
  const { answer, error } = live;
  return (
    <>
      <div role="status" data-stale={error !== null || undefined}>
        {error !== null && (
          <p class="notice bad">
            {errorText(error, words) || common.noAnswer}
            {answer !== null && ` ${common.oldAnswer}`}
          </p>
        )}
        {silent.map(({ group, why, reason }) => (
          <details class="notice warn" key={group}>
            <summary>{common.silent(group)}</summary>
            <Said text={why} reason={reason} />
          </details>
        ))}
        {answer === null && error === null && <p class="loading">{common.loading}</p>}
      </div>
      {answer !== null && children(answer)}
    </>
  );
}

export function Pager({
  page,
  place,
}: {
  readonly page: Paged<unknown>;
  readonly place: Place;
}): VNode | null {
  const { common } = useWords();
  const [{ count, from }, shown] = [page, page.rows.length];
  const onPage = (next: number): void => stayWith(place, { from: String(Math.max(0, next)) });
  if (count === 0) return null;
  const size = 100;
  return (
    <nav class="pager" aria-label={common.range(from + 1, from + shown, count)}>
      <span>{common.range(from + 1, from + shown, count)}</span>
      {count > shown && (
        <>
          <button type="button" disabled={from === 0} onClick={() => onPage(from - size)}>
            {common.earlier}
          </button>
          <button
            type="button"
            disabled={from + shown >= count}
            onClick={() => onPage(from + shown)}
          >
            {common.later}
          </button>
        </>
      )}
    </nav>
  );
}

export function Facts({
  facts,
}: {
  readonly facts: readonly (readonly [string, ComponentChildren])[];
}): VNode {
  return (
    <dl class="facts">
      {facts.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

export function Figure({
  href,
  label,
  tone,
  value,
}: {
  readonly label: string;
  readonly value: number | string;
  readonly href?: string;
  readonly tone?: Tone | undefined;
}): VNode {
  const words = useWords();
  const text = typeof value === 'number' ? countText(value, words) : value;
  const inside = (
    <>
      <span class="value">{text}</span>
      <span class="label">{label}</span>
    </>
  );
  const look = `figure ${tone ?? ''}`;
  if (href === undefined) return <div class={look}>{inside}</div>;
  return (
    <a class={look} href={href}>
      {inside}
    </a>
  );
}

/** The browser keeps the focus inside, and Escape closes it. */
export function Dialog({
  children,
  onClose,
  title,
}: {
  readonly title: string;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}): VNode {
  const { common } = useWords();
  const element = useRef<HTMLDialogElement>(null);
  useEffect(() => element.current?.showModal(), []);
  return (
    <dialog ref={element} onClose={onClose} aria-labelledby="dialog-title">
      <header>
        <h2 id="dialog-title">{title}</h2>
        <button
          type="button"
          class="plain"
          aria-label={common.close}
          onClick={() => element.current?.close()}
        >
          ✕
        </button>
      </header>
      {children}
    </dialog>
  );
}
