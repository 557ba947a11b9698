/**
 * In a cluster with several broker groups, a handle names its issuer: `HANDLE.GROUP`. Bare handles contain no dot, and
 * are used as they are if there is one broker group.
 */
export interface NamedHandle {
  readonly handle: string;
  /** null: the handle names no broker group. */
  readonly group: string | null;
}

export function nameHandle(handle: string, group: string): string {
  return handle === '' ? handle : `${handle}.${group}`;
}

/** @param groups the known broker groups; any other suffix is part of the handle */
export function readHandle(text: string, groups: readonly string[]): NamedHandle {
  const dotAt = text.lastIndexOf('.');
  const group = text.slice(dotAt + 1);
  if (dotAt < 0 || !groups.includes(group)) return { handle: text, group: null };
  return { handle: text.slice(0, dotAt), group };
}
