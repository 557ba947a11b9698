/** The name filter and sort order above a long list. */
import type { ComponentChildren, VNode } from 'preact';
import { useWords } from '../language.ts';
import { type Place, stayWith } from '../place.ts';

export function Finder({
  children,
  place,
  sort,
  sorts,
}: {
  readonly place: Place;
  readonly sort: string;
  readonly sorts: Readonly<Record<string, string>>;
  readonly children?: ComponentChildren;
}): VNode {
  const { common } = useWords();
  return (
    <form class="finder" onSubmit={(event) => event.preventDefault()}>
      <label>
        {common.find}
        <input
          type="search"
          value={place.asks['find'] ?? ''}
          onInput={(event) => stayWith(place, { find: event.currentTarget.value, from: '' })}
        />
      </label>
      <label>
        {common.sortBy}
        <select
          value={sort}
          onChange={(event) => stayWith(place, { sort: event.currentTarget.value, from: '' })}
        >
          {Object.entries(sorts).map(([name, text]) => (
            <option key={name} value={name}>
              {text}
            </option>
          ))}
        </select>
      </label>
      {children}
    </form>
  );
}
