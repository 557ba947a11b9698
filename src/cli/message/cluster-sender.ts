/**
 * Shares the messages of `mq-raft send` among the broker groups that have their topic. All attempts of a message go to one
 * group, because only that one would recognise a retry. Its nodes pass on what belongs elsewhere: messages that are ordered,
 * or for a fixed or closed topic.
 */
import { crc32 } from '../../base/crc32.ts';
import { chosenGroup } from '../../client/admin-client.ts';
import type { SendOptions } from '../../client/mq-client.ts';
import { NoNodesKnown } from '../../client/node-directory.ts';
import { BrokerError, type OutgoingMessage, type SendReceipt } from '../../protocol/broker-api.ts';
import type { Invocation } from '../invocation/invocation.ts';

export class ClusterSender {
  readonly #invocation: Invocation;
  /** Broker groups that have left a send unanswered. They get no more sends while another group is available. */
  readonly #silent = new Set<string>();

  constructor(invocation: Invocation) {
    this.#invocation = invocation;
  }

  /**
   * @param messages at least one, for one queue; all are stored or none
   * @returns receipts that name their broker group, if there are several
   */
  async send(
    messages: readonly OutgoingMessage[],
    options: SendOptions,
  ): Promise<readonly SendReceipt[]> {
    const { messageId, topic } = messages[0]!; // at least one
    const via = await this.groupFor(topic, messageId);
    try {
      const through = via === null ? options : { ...options, via };
      const receipts = await this.#invocation.client().send(messages, through);
      if (receipts.length !== messages.length)
        throw new BrokerError('internal', 'The answer lacks a receipt');
      return via === null
        ? receipts
        : receipts.map((each) => ({ ...each, brokerGroup: each.brokerGroup ?? via }));
    } catch (error) {
      if (via === null || !(error instanceof BrokerError) || error.code !== 'timeout') throw error;
      this.#silent.add(via);
      throw new BrokerError('timeout', `Through broker group ${via}: ${error.message}`);
    }
  }

  /**
   * @param key the same key gets the same broker group; the name of one that has the topic gets that one
   * @returns null if there is one broker group, or none is known yet
   */
  async groupFor(topic: string, key: string): Promise<string | null> {
    const { directory } = this.#invocation.client();
    const { brokerGroup: named } = this.#invocation.brokerGroup;
    if (named !== undefined) return (await chosenGroup(directory, named)).group || null;
    try {
      if ((await directory.groups()).length === 1) return null;
      const holders = (await directory.holdersOf(topic)).map(({ group }) => group);
      const answering = holders.filter((group) => !this.#silent.has(group));
      const choice = answering.length > 0 ? answering : holders;
      if (choice.includes(key)) return key;
      return choice[crc32(Buffer.from(key)) % choice.length] ?? null;
    } catch (error) {
      // The send itself continues asking the name servers until its deadline.
      if (!(error instanceof NoNodesKnown)) throw error;
      return null;
    }
  }
}
