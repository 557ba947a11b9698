/**
 * Handles of a cluster with several broker groups name theirs: `HANDLE.GROUP`. Any node can find the
 * group that issued it. Handles themselves have no dot, and where there is one group they are given as they are.
 */
export interface NamedHandle {
  readonly handle: string;
  /** null: whichever is asked. */
  readonly group: string | null;
}

export function nameHandle(handle: string, group: string): string {
  return handle === '' ? handle : `${handle}.${group}`;
}

/** @param groups those that there are: a text that ends otherwise is no named handle */
export function readHandle(text: string, groups: readonly string[]): NamedHandle {
  const dotAt = text.lastIndexOf('.');
  const group = text.slice(dotAt + 1);
  if (dotAt < 0 || !groups.includes(group)) return { handle: text, group: null };
  return { handle: text.slice(0, dotAt), group };
}
