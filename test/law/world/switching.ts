/** An object whose members are always those of the current target. */
export function switching<T extends object>(current: () => T): T {
  return new Proxy(current(), {
    get(_first, name) {
      const target = current();
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
