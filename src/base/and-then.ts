/** Calls `next` at once for a value, and later for a promise. The usual case then costs no turn and keeps its order. */
export function andThen<T, U>(
  value: T | Promise<T>,
  next: (value: T) => U,
): U | Promise<Awaited<U>> {
  // `then` unwraps a promise that `next` returns.
  return value instanceof Promise ? (value.then(next) as Promise<Awaited<U>>) : next(value);
}
