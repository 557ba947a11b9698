/** How a part names its bundle. The web page imports this. */

/** Its value is `TOPIC ID NUMBER/COUNT`. */
export const BUNDLE_PROPERTY = 'BUNDLE_REF';

const REFERENCE = /^(\S+) (.+) (\d{1,4})\/(\d{1,4})$/;

export interface BundleReference {
  readonly topic: string;
  readonly messageId: string;
  /** From 1. */
  readonly number: number;
  readonly count: number;
}

/** Classic tools read an id as hexadecimal bytes. @param number from 1 */
export function partIdOf(bundleId: string, number: number): string {
  return bundleId + number.toString(16).toUpperCase().padStart(4, '0');
}

/** @returns null unless the message is a part. One that only has the copied properties of a part has another id */
export function bundleOf(messageId: string, reference: string | undefined): BundleReference | null {
  const [, topic, id, number, count] = REFERENCE.exec(reference ?? '') ?? [];
  if (topic === undefined || id === undefined || partIdOf(id, Number(number)) !== messageId)
    return null;
  return { topic, messageId: id, number: Number(number), count: Number(count) };
}
