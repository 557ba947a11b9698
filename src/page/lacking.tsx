/** Names the broker groups that have not confirmed a change. */
import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { SilentGroup } from './api-cluster.ts';
import { CONFIRMED } from './ask.ts';
import { useWords } from './language.ts';

export function Lacking({ groups }: { readonly groups: readonly SilentGroup[] }): VNode | null {
  const { common } = useWords();
  if (groups.length === 0) return null;
  return <p class="notice warn">{common.lacking(groups.map(({ group }) => group).join(', '))}</p>;
}

/** Stays until it is closed or the next change is made, because a change may close its dialog or its view. */
export function LackingLastChange(): VNode {
  const { common } = useWords();
  const [groups, setGroups] = useState<readonly SilentGroup[]>([]);
  useEffect(() => {
    const onConfirmed = (event: Event): void =>
      setGroups((event as CustomEvent<readonly SilentGroup[]>).detail);
    addEventListener(CONFIRMED, onConfirmed);
    return () => removeEventListener(CONFIRMED, onConfirmed);
  }, []);
  return (
    <div aria-live="polite">
      <Lacking groups={groups} />
      {groups.length > 0 && (
        <button type="button" onClick={() => setGroups([])}>
          {common.close}
        </button>
      )}
    </div>
  );
}
