/** The name filter and sort order above a long list. */
import type { ComponentChildren, VNode } from 'preact';
import { ChoiceField } from '../fields.tsx';
import { useWords } from '../language.ts';
import { type Place, stayWith } from '../place.ts';

export function Finder({
  children,
  label,
  place,
  sort = '',
  sorts,
}: {
  readonly place: Place;
  readonly label?: string;
  readonly sort?: string;
  readonly sorts?: Readonly<Record<string, string>>;
  readonly children?: ComponentChildren;
}): VNode {
  const { common } = useWords();
  return (
    <form class="finder" onSubmit={(event) => event.preventDefault()}>
      <label>
        {label ?? common.find}
        <input
          type="search"
          value={place.asks['find'] ?? ''}
          onInput={(event) => stayWith(place, { find: event.currentTarget.value, from: '' })}
        />
      </label>
      {sorts !== undefined && (
        <ChoiceField
          label={common.sortBy}
          choices={sorts}
          value={sort}
          onChange={(chosen) => stayWith(place, { sort: chosen, from: '' })}
        />
      )}
      {children}
    </form>
  );
}
