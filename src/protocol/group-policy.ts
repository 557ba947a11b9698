export const RETRY_LIMITS = {
  /** A shorter delay would be a busy loop in the consumer. */
  delayMsMin: 10,
  /** A gRPC consumer waits by making the message invisible, which is possible for this long. */
  delayMsMax: 12 * 3_600_000,
  listLengthMax: 64,
} as const;

const MULTIPLIER = 2;

/** The delay doubles from `firstMs` up to `lastMs`, unless there is a list. Then these are its shortest and longest delay. */
export interface RetryDelays {
  readonly firstMs: number;
  readonly lastMs: number;
  /** One delay for each retry; the last one repeats. Never empty. */
  readonly delaysMs?: readonly number[] | undefined;
}

/** The same in requests and commands, where two zeros select the default. */
export interface DelayFields {
  readonly firstDelayMs: number;
  readonly lastDelayMs: number;
  readonly delaysMs?: readonly number[];
}

export function retryOf({
  firstDelayMs: firstMs,
  lastDelayMs: lastMs,
  delaysMs = [],
}: Omit<DelayFields, 'delaysMs'> & Pick<RetryDelays, 'delaysMs'>): RetryDelays | null {
  return firstMs === 0 ? null : { firstMs, lastMs, ...(delaysMs.length > 0 && { delaysMs }) };
}

export function delayFieldsOf(retry: RetryDelays | null): DelayFields {
  const { firstMs = 0, lastMs = 0, delaysMs } = retry ?? {};
  return { firstDelayMs: firstMs, lastDelayMs: lastMs, ...(delaysMs && { delaysMs }) };
}

/** @param delaysMs not empty */
export function listedDelays(delaysMs: readonly number[]): DelayFields {
  const firstDelayMs = delaysMs.reduce((a, b) => Math.min(a, b));
  return { firstDelayMs, lastDelayMs: delaysMs.reduce((a, b) => Math.max(a, b)), delaysMs };
}

/** One delay for each retry; the last one repeats. */
export function delayListOf({ firstMs, lastMs, delaysMs }: RetryDelays): readonly number[] {
  if (delaysMs !== undefined) return delaysMs;
  const doubled: number[] = [];
  for (let ms = firstMs; ms < lastMs; ms *= MULTIPLIER) doubled.push(ms);
  return [...doubled, lastMs];
}

/** @param earlierCount the retries that the message has had */
export function retryDelayMs(retry: RetryDelays, earlierCount: number): number {
  const delaysMs = delayListOf(retry);
  return delaysMs[Math.min(earlierCount, delaysMs.length - 1)] ?? retry.firstMs;
}

/** @returns null if a consumer group can have these delays */
export function delaysProblem({
  firstDelayMs: firstMs,
  lastDelayMs: lastMs,
  delaysMs = [],
}: DelayFields): string | null {
  const { delayMsMin, delayMsMax, listLengthMax } = RETRY_LIMITS;
  if (firstMs === 0 && lastMs === 0 && delaysMs.length === 0) return null;
  if (delaysMs.length > listLengthMax)
    return `The list has ${delaysMs.length} delays; the limit is ${listLengthMax}.`;
  const isInRange = firstMs >= delayMsMin && firstMs <= lastMs && lastMs <= delayMsMax;
  if (isInRange && delaysMs.every((ms) => ms >= firstMs && ms <= lastMs)) return null;
  const order = delaysMs.length === 0 ? 'must not decrease, and ' : '';
  return `The delays go from ${firstMs} to ${lastMs} ms. They ${order}must be from ${delayMsMin} to ${delayMsMax} ms.`;
}

/** RocketMQ's `groupRetryPolicy`. */
export function classicPolicyOf({ firstMs: initial, lastMs: max, delaysMs }: RetryDelays): object {
  return delaysMs === undefined
    ? { type: 'EXPONENTIAL', exponentialRetryPolicy: { initial, max, multiplier: MULTIPLIER } }
    : { type: 'CUSTOMIZED', customizedRetryPolicy: { next: delaysMs } };
}

/** @returns null if the `groupRetryPolicy` names no delays, and the reason if a group here cannot have them */
export function delaysOfClassicPolicy(
  policy: Readonly<Record<string, unknown>>,
): DelayFields | string | null {
  const membersOf = (name: string): Readonly<Record<string, unknown>> => Object(policy[name]);
  const isMs = (value: unknown): value is number =>
    Number.isSafeInteger(value) && Number(value) > 0;
  const checked = (delays: DelayFields) => delaysProblem(delays) ?? delays;
  if (policy['type'] === 'EXPONENTIAL') {
    const { initial, max, multiplier } = membersOf('exponentialRetryPolicy');
    if (multiplier === MULTIPLIER && isMs(initial) && isMs(max))
      return checked({ firstDelayMs: initial, lastDelayMs: max });
  } else {
    const { next } = membersOf('customizedRetryPolicy');
    if (next === undefined) return null;
    if (Array.isArray(next) && next.length > 0 && next.every(isMs))
      return checked(listedDelays(next));
  }
  return `A retry policy must be EXPONENTIAL, with "initial", "max" and "multiplier" ${MULTIPLIER}, or CUSTOMIZED, with the list "next". Delays are in milliseconds.`;
}
