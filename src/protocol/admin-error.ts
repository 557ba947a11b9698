/** The failure of an administrative request (admin/admin.ts). */
import type { FailureReason } from './failure-reason.ts';

/** `timeout`: no leader or no commit in time. The outcome of a change is then unknown: repeat it. */
export const ADMIN_FAILURES = [
  'forbidden',
  'badRequest',
  'unsupported',
  'underRepair',
  'busy',
  'timeout',
  /** A `join` was refused; the message gives the reason. Repeating the request does not help. */
  'joinRefused',
  'internal',
] as const;
export type AdminFailureCode = (typeof ADMIN_FAILURES)[number];

export class AdminError extends Error {
  override readonly name = 'AdminError';
  readonly code: AdminFailureCode;
  declare readonly reason?: FailureReason;
  /** `message` names the observed value, the limit and the remedy. */
  constructor(
    code: AdminFailureCode,
    message: string,
    options?: ErrorOptions & { readonly reason?: FailureReason | undefined },
  ) {
    super(message, options);
    this.code = code;
    if (options?.reason !== undefined) this.reason = options.reason;
  }
}
