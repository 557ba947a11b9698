/** What puts messages at risk although the nodes are well. */
import type { VNode } from 'preact';
import { unreplayedOf } from '../../protocol/unreplayed.ts';
import type { Overview } from '../api.ts';
import { durationText } from '../format.ts';
import { useWords } from '../language.ts';
import { Foreign } from '../parts.tsx';
import { linkTo } from '../place.ts';

export function Attention({
  messaging,
  nowMs,
}: {
  readonly messaging: NonNullable<Overview['messaging']>;
  readonly nowMs: number;
}): VNode | null {
  const words = useWords();
  const { common, safety } = words;
  const { failing, failingCount, parkedCount, strandedCount } = messaging;
  const counted = (count: number, textOf: (count: number) => string, href: string) =>
    count === 0 ? [] : [{ text: textOf(count), href }];
  const items = [
    ...counted(parkedCount, safety.parked, linkTo('waiting')),
    ...counted(strandedCount, safety.stranded, linkTo('waiting')),
    ...failing.map((row) => {
      const ago = common.ago(durationText(nowMs - (row.deadLetters?.lastAtMs ?? 0), words));
      const text = safety.failing(row.group, unreplayedOf(row), ago);
      return { text, href: linkTo('letters', row.group) };
    }),
    ...counted(failingCount - failing.length, safety.moreFailing, linkTo('letters')),
  ];
  if (items.length === 0) return null;
  return (
    <section class="card attention">
      <h2>{safety.attention}</h2>
      <ul class="bare">
        {items.map(({ href, text }, at) => (
          <li key={at}>
            <a href={href}>
              <Foreign text={text} />
            </a>
          </li>
        ))}
      </ul>
    </section>
  );
}
