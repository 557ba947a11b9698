/**
 * Versions up to 0.3.0 send no reason with a failure, and drop the reason of one that they forward. This is the only
 * place that reads their wording. They parse our messages too, so the words must stay while they are supported.
 */
import type { FailureReason } from '../protocol/failure-reason.ts';
import type { ReasonCode } from '../protocol/failures/reasons.ts';

interface Failed {
  readonly code: string;
  readonly message: string;
  readonly reason?: FailureReason | undefined;
}

/** The failure's code is checked too, because the messages of other failures quote users' text. */
const RELEASED: readonly (readonly [ReasonCode, codes: readonly string[], RegExp])[] = [
  ['starting', ['busy'], /^Starting/],
  ['underRepair', ['busy', 'underRepair'], /^Under repair/],
  ['servesNobody', ['unauthenticated', 'forbidden'], /^This node serves nobody/],
  ['failedOver', ['forbidden'], /^The group has failed over without this node/],
  ['featureLevel', ['unsupported'], /raised its feature level/],
  ['quotaRate', ['quotaExceeded'], /Retry in (?<waitMs>[\d.]+) ms\.$/],
  [
    'batchAboveStandbyLag',
    ['standbyBehind'],
    /(?<count>\d+) messages are more than .* is (?<countMax>\d+)\. Send smaller batches/,
  ],
];

/** null: the failure has no reason beyond its code. */
export function reasonOf({ code, message, reason }: Failed): FailureReason | null {
  if (reason !== undefined) return reason;
  for (const [name, codes, wording] of RELEASED) {
    const found = codes.includes(code) ? wording.exec(message) : null;
    if (found !== null) return { code: name, values: { ...found.groups } };
  }
  return null;
}

export function hasReason(failure: Failed, code: ReasonCode): boolean {
  return reasonOf(failure)?.code === code;
}
