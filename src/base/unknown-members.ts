/** Finds the members of a user's object that nothing reads, and tells misspelled ones from unrelated ones. */

/** Each member that is read, with the names that other clients and tools have for it. */
export type Members = Readonly<Record<string, readonly string[]>>;

export interface UnknownMember {
  readonly name: string;
  /** The missing member that was probably meant; null if the unknown one can be ignored safely. */
  readonly meant: string | null;
}

/** Members that are null or undefined count as absent. */
export function unknownMembers(object: object, members: Members): readonly UnknownMember[] {
  const isGiven = (name: string): boolean => (Reflect.get(object, name) ?? null) !== null;
  return Object.keys(object)
    .filter((name) => !Object.hasOwn(members, name) && isGiven(name))
    .map((name) => {
      const [meant] =
        Object.entries(members).find(([known, others]) =>
          [known, ...others].some((each) => stemOf(each) === stemOf(name)),
        ) ?? [];
      return { name, meant: meant === undefined || isGiven(meant) ? null : meant };
    });
}

/** `message_group` equals `messageGroup`, and `Key` equals `keys`. */
function stemOf(name: string): string {
  return name.toLowerCase().replace(/[^\p{L}\d]|s$/gu, '');
}
