/**
 * Why a request failed, for programs. A failure's `code` is only its class, and its `message` is for people.
 * Reasons are declared in failures/. Test for one with `hasReason`.
 */
export interface FailureReason {
  /** A `ReasonCode`, or one of a newer version, which is passed on unchanged. */
  readonly code: string;
  /**
   * If the value `why` is the message of another failure, `why.reason` is that failure's reason and `why.topic` its value
   * `topic`. `fromGroup` is added by a caller that has asked several broker groups.
   */
  readonly values: Readonly<Record<string, string>>;
}

/** A broker group whose part is missing from an answer. */
export interface SilentGroup {
  readonly group: string;
  readonly why: string;
  readonly reason?: FailureReason;
}

export function silentGroup(
  group: string,
  { message, reason }: { readonly message: string; readonly reason?: FailureReason },
): SilentGroup {
  return { group, why: message, ...(reason && { reason }) };
}
