/** Of an even number of values, the upper one. @param values not empty */
export function medianBy<Value>(
  values: readonly Value[],
  figureOf: (value: Value) => number,
): Value {
  return values.toSorted((a, b) => figureOf(a) - figureOf(b))[Math.floor(values.length / 2)]!;
}
