const CURRENT = Symbol('current');

interface Switch {
  readonly [CURRENT]: () => Record<string, unknown>;
}

/** By member names. Switches share these prototypes, so that V8 keeps its compiled code from run to run. A Proxy is far slower. */
const prototypes = new Map<string, object>();

/** An object whose members are always those of the current target, but for `own`. */
export function switching<T extends object>(current: () => T, own: Partial<T> = {}): T {
  const members = membersOf(current());
  const key = Object.keys(members).join();
  const prototype = prototypes.get(key) ?? prototypeOf(members);
  prototypes.set(key, prototype);
  return Object.create(prototype, Object.getOwnPropertyDescriptors({ ...own, [CURRENT]: current }));
}

function membersOf(target: object): PropertyDescriptorMap {
  if (target === Object.prototype) return {};
  return {
    ...membersOf(Object.getPrototypeOf(target)),
    ...Object.getOwnPropertyDescriptors(target),
  };
}

function prototypeOf(members: PropertyDescriptorMap): object {
  const forwarded = Object.entries(members).map(([name, { value }]) => [
    name,
    typeof value === 'function' ? methodOf(name) : getterOf(name),
  ]);
  return Object.defineProperties({}, Object.fromEntries(forwarded));
}

function methodOf(name: string): PropertyDescriptor {
  return {
    value(this: Switch, ...args: unknown[]) {
      const target = this[CURRENT]();
      return (target[name] as (...args: unknown[]) => unknown).apply(target, args);
    },
  };
}

function getterOf(name: string): PropertyDescriptor {
  return {
    get(this: Switch) {
      return this[CURRENT]()[name];
    },
  };
}
