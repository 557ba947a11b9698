/** Shares requests about a topic among the broker groups that have it. Their nodes pass on what belongs elsewhere. */
import { crc32 } from '../../base/crc32.ts';
import { chosenGroup } from '../../client/admin-client.ts';
import { NoNodesKnown } from '../../client/node-directory.ts';
import type { Invocation } from '../invocation/invocation.ts';

/**
 * @param key the same key gets the same broker group; the name of one that has the topic gets that one
 * @returns null if there is one broker group, or none is known yet
 */
export async function holderFor(
  invocation: Invocation,
  topic: string,
  key: string,
): Promise<string | null> {
  const { directory } = invocation.client();
  const { brokerGroup: named } = invocation.brokerGroup;
  if (named !== undefined) return (await chosenGroup(directory, named)).group || null;
  try {
    if ((await directory.groups()).length === 1) return null;
    const holders = (await directory.holdersOf(topic)).map(({ group }) => group);
    if (holders.includes(key)) return key;
    return holders[crc32(Buffer.from(key)) % holders.length] ?? null;
  } catch (error) {
    // The request itself continues asking the name servers until its deadline.
    if (!(error instanceof NoNodesKnown)) throw error;
    return null;
  }
}
