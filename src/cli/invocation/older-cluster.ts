/**
 * Keeps commands away from broker groups below the served feature level (docs/compatibility.md). Their nodes pass over
 * fields that they do not know, so an answer could be wrong, and a change could do something else.
 *
 * Each node is asked once, before the first call to it. In the ordinary case that is one answer from its memory.
 */
import type { AdminCallClient } from '../../client/admin-client.ts';
import type { CallClient } from '../../client/call-client.ts';
import { type AdminQuestion, type AdminRequest, NO_OPTIONS } from '../../protocol/admin/admin.ts';
import type { BrokerRequest } from '../../protocol/broker-api.ts';
import { SERVED_LEVEL_MIN } from '../../protocol/level-of.ts';
import { FIRST_LEVEL } from '../../protocol/wire/record-fields.ts';
import { CliError } from './cli-error.ts';
import { CLI_EXIT } from './exit-codes.ts';

type Kind = AdminRequest['kind'] | BrokerRequest['kind'];

const UNGUARDED: readonly Kind[] = [
  // `status` and `cluster features` take a broker group to the served level.
  ...(['status', 'members', 'health', 'features', 'finalizeFeatures'] as const),
  // These come without credentials, so the question would be refused. An older node cannot read them.
  ...(['signInProvider', 'signIn'] as const),
];

interface Call {
  readonly remainingMs: number;
  readonly request: { readonly kind: Kind };
}

export class OlderClusterGuard {
  readonly #connect: (raftAddress: string) => AdminCallClient;
  /** By raft address. A level never falls, so only a question without a result is repeated. */
  readonly #checks = new Map<string, Promise<void>>();

  constructor(connect: (raftAddress: string) => AdminCallClient) {
    this.#connect = connect;
  }

  /** Calls of the result also reject with a CliError, and have then sent nothing. */
  around<C extends Call, Reply>(
    address: string,
    client: CallClient<C, Reply>,
  ): CallClient<C, Reply> {
    return {
      call: async (call, signal) => {
        if (!UNGUARDED.includes(call.request.kind)) await this.#checked(address, call, signal);
        return client.call(call, signal);
      },
      close: () => client.close(),
    };
  }

  #checked(address: string, call: Call, signal: AbortSignal): Promise<void> {
    const check = this.#checks.get(address) ?? this.#check(address, call, signal);
    this.#checks.set(address, check);
    return check;
  }

  /** A node that refuses the question refuses the call too, with a better reason. So the call is made. */
  async #check(address: string, { remainingMs }: Call, signal: AbortSignal): Promise<void> {
    const node = this.#connect(address);
    const ask = async (request: AdminQuestion, stale: boolean) => {
      const call = { remainingMs, hops: 0, stale, request, options: NO_OPTIONS };
      const reply = await node.call(call, signal);
      return reply.kind === 'answer' ? reply.response : null;
    };
    let isServed = false;
    try {
      // The node may only be behind its group, so a low level counts when the leader confirms it.
      let groupLevel = 0;
      for (const stale of [true, false]) {
        const answer = await ask({ kind: 'members' }, stale);
        if (answer?.kind !== 'members') return;
        // 0: no level was ever recorded.
        groupLevel = Math.max(answer.report.featureLevel, FIRST_LEVEL);
        isServed = groupLevel >= SERVED_LEVEL_MIN;
        if (isServed) return;
      }
      const answer = await ask({ kind: 'health' }, true);
      const health = answer?.kind === 'health' ? answer.health : null;
      // This version migrates by itself, and lets the call wait for that.
      if (health !== null && health.featureLevelMax > SERVED_LEVEL_MIN) return;
      throw refusal(address, groupLevel, health);
    } finally {
      node.close();
      if (!isServed) this.#checks.delete(address);
    }
  }
}

const STOP_ALL = 'stop all nodes, and then start the new version on each';
const RAISE = `run \`mq-raft cluster features --finalize ${SERVED_LEVEL_MIN}\`, and then upgrade node by node with \`mq-raft rolling-restart\``;

/** @param program null: the user may not ask for it */
function refusal(
  address: string,
  level: number,
  program: { readonly version: string; readonly featureLevelMax: number } | null,
): CliError {
  const runs = program === null ? 'runs an older version' : `runs version ${program.version}`;
  let todo = `if its nodes support level ${SERVED_LEVEL_MIN}, ${RAISE}; otherwise ${STOP_ALL}`;
  if (program !== null) todo = program.featureLevelMax < SERVED_LEVEL_MIN ? STOP_ALL : RAISE;
  return new CliError({
    exit: CLI_EXIT.refused,
    what: 'The broker group is too old for this version of mq-raft; nothing was changed in it',
    why: `${address} ${runs} at feature level ${level}, and this command needs level ${SERVED_LEVEL_MIN}`,
    todo: `${todo}. Until then, use the cluster's own version of mq-raft`,
  });
}
