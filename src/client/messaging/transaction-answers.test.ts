import { deepEqual, match } from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { test } from 'node:test';
import { ManualClock } from '../../../test/memory/manual-clock.ts';
import type { NodeChannel } from './node-channel.ts';
import { type Decision, TransactionAnswers } from './transaction-answers.ts';

/** Stands for a node that asks. */
class Conversation extends EventEmitter {
  write(): void {}
  cancel(): void {}

  askAbout(messageId: string): void {
    const systemProperties = { messageId, keys: [] };
    const message = {
      topic: { name: 'pay' },
      userProperties: {},
      systemProperties,
      body: new Uint8Array(),
    };
    const recoverOrphanedTransactionCommand = { message, transactionId: `T-${messageId}` };
    this.emit('data', { recoverOrphanedTransactionCommand });
  }
}

async function asked(decide: () => Promise<Decision>) {
  const conversation = new Conversation();
  const channel = { call: async () => ({ status: null }), converse: () => conversation };
  const failures: string[] = [];
  const decisions: string[] = [];
  const answers = new TransactionAnswers({
    clock: new ManualClock(),
    clientId: 'c',
    topics: ['pay'],
    decide,
    channelsOf: async () => [channel as unknown as NodeChannel],
    end: async ({ transactionId }, decision) => {
      decisions.push(`${transactionId} ${decision}`);
    },
    report: ({ cause, message }) =>
      failures.push(`${/message (\w+)/.exec(message)?.[1]}: ${cause}`),
  });
  await new Promise(setImmediate);
  conversation.askAbout('m');
  await new Promise(setImmediate);
  answers.close();
  return { decisions, failures };
}

test('an application that fails to look up a transaction is told so, and is asked again', async () => {
  const failed = await asked(async () => {
    throw new Error('no database');
  });
  deepEqual(failed, { decisions: [], failures: ['m: Error: no database'] });
  const thrown = await asked(() => {
    throw new Error('at once');
  });
  deepEqual(thrown, { decisions: [], failures: ['m: Error: at once'] });
  const known = await asked(async () => 'commit');
  deepEqual(known, { decisions: ['T-m commit'], failures: [] });
});

test('an answer that is no decision is reported, and the question stays open', async () => {
  const { failures, decisions } = await asked(async () => true as unknown as Decision);
  deepEqual(decisions, []);
  match(failures.join(), /decide returned true instead of commit, rollback, later/);
});
