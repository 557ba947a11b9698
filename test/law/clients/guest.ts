/** A user with a topic and a consumer group of its name, who tries every port of every node, also after its removal. */
import type { NodeId } from '../../../src/base/units.ts';
import { wireTimeToMs } from '../../../src/protocol/grpc-v2/time.ts';
import type { Status, WireMessage } from '../../../src/protocol/grpc-v2/types.ts';
import { REQUEST_CODE as REQUEST } from '../../../src/protocol/remoting/codes.ts';
import type { Frame } from '../../../src/protocol/remoting/frame.ts';
import { PULL_FLAG } from '../../../src/protocol/remoting/requests.ts';
import type { Attempt } from '../model/access.ts';
import { groupOfNode } from '../world/names.ts';
import { ClassicWire } from './classic-wire.ts';
import { GrpcWire, OK, resource } from './grpc-wire.ts';
import type { Program } from './program.ts';

const POLL_SECONDS = 10;
const POLL_MS = 13_000;
/** The code of a denial also stands for a topic that is closed. */
const DENIAL = /^(There is no user|User "|The secret of user|This broker group has no users)/;

type Heard = { readonly isServed: boolean; readonly words: string; readonly bornMs?: number };
type Element = { readonly status?: Status | null; readonly message?: WireMessage | null };

export class Guest {
  readonly program: Program;
  readonly #name: string;
  readonly #classic: ClassicWire;
  readonly #grpc: GrpcWire;
  #count = 0;

  constructor(program: Program, name: string) {
    this.program = program;
    this.#name = name;
    this.#classic = new ClassicWire(program);
    this.#grpc = new GrpcWire(program, { clientType: 1, publishing: { topics: [] } }, []);
  }

  async attempt(what: Attempt['what'], nodeId: NodeId): Promise<Attempt> {
    const { program } = this;
    const askedMs = program.nowMs;
    const { bornMs = askedMs, isServed, words } = await this.#ask(what, nodeId);
    const outcome = isServed ? 'served' : DENIAL.test(words) ? 'denied' : 'failed';
    return { what, nodeId, outcome, fromMs: Math.max(askedMs, bornMs), untilMs: program.nowMs };
  }

  #ask(what: Attempt['what'], to: NodeId): Promise<Heard> {
    const [topic, bname] = [this.#name, groupOfNode(to)];
    switch (what) {
      case 'store':
        return this.program.world.random.chance(1, 2) ? this.#sendClassic(to) : this.#sendGrpc(to);
      case 'receive':
        return this.#receive(to);
      case 'pull': {
        const place = { consumerGroup: `${topic}-pull`, topic, bname, queueId: 0, queueOffset: 0 };
        const how = { sysFlag: PULL_FLAG.subscription, subscription: '*', expressionType: 'TAG' };
        const more = { maxMsgNums: 1, commitOffset: 0, suspendTimeoutMillis: 0, subVersion: 0 };
        const fields = { ...place, ...how, ...more };
        return this.#classic.ask(REQUEST.litePullMessage, fields, { to }).then(heardIn);
      }
      case 'change': {
        const fields = { topic, readQueueNums: 1, writeQueueNums: 1, perm: 6 };
        return this.#classic.ask(REQUEST.putTopic, fields, { to }).then(heardIn);
      }
    }
  }

  /** The born time of a message is that of the run. */
  #sendClassic(to: NodeId): Promise<Heard> {
    const place = { a: 'guests', b: this.#name, c: 'TBW102', d: 1, e: 0, n: groupOfNode(to) };
    const message = { f: 0, g: this.program.nowMs, h: 0, i: `UNIQ_KEY\x01${this.#newId()}\x02` };
    const call = { to, body: Buffer.from('guest') };
    return this.#classic.ask(REQUEST.sendMessageV2, { ...place, ...message }, call).then(heardIn);
  }

  async #sendGrpc(to: NodeId): Promise<Heard> {
    const bornTimestamp = { seconds: Math.floor(this.program.nowMs / 1_000) };
    const systemProperties = { messageId: this.#newId(), messageType: 1, bornTimestamp };
    const messages = [
      { topic: resource(this.#name), body: Buffer.from('guest'), systemProperties },
    ];
    const status = (await this.#grpc.call('sendMessage', { messages }, to))?.status;
    return { isServed: status?.code === OK, words: status?.message ?? '' };
  }

  async #receive(to: NodeId): Promise<Heard> {
    const request = {
      group: resource(this.#name),
      messageQueue: { topic: resource(this.#name), id: 0 },
      batchSize: 32,
      invisibleDuration: { seconds: 3_600 },
      longPollingTimeout: { seconds: POLL_SECONDS },
    };
    const elements =
      (await this.#grpc.stream<Element>('receiveMessage', request, POLL_MS, to)) ?? [];
    const bornTimes = elements.flatMap(({ message }) => {
      const born = message?.systemProperties?.bornTimestamp;
      return born ? (wireTimeToMs(born) ?? 0) : [];
    });
    const words = elements[0]?.status?.message ?? '';
    return { isServed: bornTimes.length > 0, words, bornMs: Math.max(0, ...bornTimes) };
  }

  #newId(): string {
    return `${this.program.clientId}-${this.#count++}`;
  }
}

function heardIn(answer: Frame | null): Heard {
  return { isServed: answer?.code === 0, words: answer?.remark ?? '' };
}
