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

const NUMBER_MARK = '.#';

/** Builds `HANDLE.#NUMBER` for classic clients, which have room only for the broker group's number. 0 leaves the handle bare. */
export function numberedHandle(handle: string, groupNumber: number): string {
  return groupNumber === 0 ? handle : `${handle}${NUMBER_MARK}${groupNumber}`;
}

export function isNumberedHandle(text: string): boolean {
  return text.includes(NUMBER_MARK);
}

/** Returns the bare handle and the group's number, which is 0 if the text has none. */
export function readNumberedHandle(text: string): { handle: string; groupNumber: number } {
  const [, handle = '', digits = '0'] = /^([^.]*)(?:\.#(\d{1,4})$)?/.exec(text) ?? [];
  return { handle, groupNumber: Number(digits) };
}
