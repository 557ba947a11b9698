/** The lag of a consumer group. With a filter it includes messages that the group will skip, and is an upper bound. */
export function lagText(lag: number, isFiltered = false): string {
  return isFiltered && lag > 0 ? `<=${lag}` : String(lag);
}
