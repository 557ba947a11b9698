/**
 * The first integer in [from, to) that passes the test, or `to`. The test must fail up to some integer and pass from
 * there on. Steps double and then halve, so the cost follows the distance from `from` and not the length of the range.
 */
export function firstWhere(from: number, to: number, passes: (at: number) => boolean): number {
  let step = 1;
  while (from + step <= to && !passes(from + step - 1)) step *= 2;
  let low = from + Math.floor(step / 2);
  let high = Math.min(from + step - 1, to);
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (passes(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
