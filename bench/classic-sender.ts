/**
 * Single sends as RocketMQ's classic Java client writes them, without its work: frames come from a template, and what
 * one read brings is answered with one write. A closed loop: each answer is followed by the next send.
 */
import { randomBytes, randomInt } from 'node:crypto';
import { connect, type Socket } from 'node:net';
import { createHistogram } from 'node:perf_hooks';
import { waitFor } from '../test/interop/helpers/test-cluster.ts';

const NS_PER_MS = 1e6;
/** Ten digits from the first to the last one, so that all frames have one size. */
const OPAQUE_FIRST = 1_000_000_000;
const COUNTER_DIGITS = 10;
const QUEUE_COUNT = 4;
const SIZE_SIZE_BYTES = 4;

export interface ClassicLoad {
  readonly sentCount: number;
  readonly messagesPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
  readonly maxMs: number;
}

interface Template {
  readonly frame: Buffer;
  readonly opaqueAt: number;
  readonly idAt: number;
  readonly keyAt: number;
  readonly queueAt: number;
}

export class ClassicSender {
  /** As hashes or UUIDs are. Otherwise keys count upwards, as order numbers do. */
  hasRandomKeys = false;
  readonly #sockets: readonly Socket[];
  readonly #template: Template;
  #sentCount = 0;
  /** By number of the send. */
  readonly #sentAtMs = new Map<number, number>();

  private constructor(sockets: readonly Socket[], template: Template) {
    this.#sockets = sockets;
    this.#template = template;
  }

  /** @param addresses of brokers' classic ports; sends take turns */
  static async open(
    addresses: readonly string[],
    topic: string,
    bodySizeBytes: number,
    keyProperty = 'KEYS',
  ): Promise<ClassicSender> {
    const sockets = await Promise.all(addresses.map(connected));
    return new ClassicSender(sockets, templateOf(topic, bodySizeBytes, keyProperty));
  }

  /** One message. @returns null: it is stored; else what was answered */
  async tryOne(): Promise<string | null> {
    const socket = this.#sockets[0]!; // at least one address
    const answer = new Promise<Buffer>((resolve) => socket.once('data', resolve));
    socket.write(this.#nextFrames(1));
    const text = (await answer).toString();
    this.#sentAtMs.clear();
    return text.includes('"code":0,') ? null : text;
  }

  /** The group may still be electing its leader. */
  async untilStored(): Promise<void> {
    await waitFor('the first send', async () => (await this.tryOne()) === null || null);
  }

  /** Rejects at the first send that is refused. */
  async run(inFlight: number, seconds: number): Promise<ClassicLoad> {
    const histogram = createHistogram();
    const startMs = performance.now();
    const endMs = startMs + seconds * 1_000;
    const sentBefore = this.#sentCount;
    let inTime = 0;
    await Promise.all(
      this.#sockets.map((socket, at) => {
        const share = Math.ceil((inFlight - at) / this.#sockets.length);
        return this.#loop(socket, share, endMs, (ms, isInTime) => {
          histogram.record(Math.max(1, Math.round(ms * NS_PER_MS)));
          if (isInTime) inTime++;
        });
      }),
    );
    const percentile = (percent: number): number => histogram.percentile(percent) / NS_PER_MS;
    return {
      sentCount: this.#sentCount - sentBefore,
      messagesPerSecond: inTime / seconds,
      p50Ms: percentile(50),
      p99Ms: percentile(99),
      p999Ms: percentile(99.9),
      maxMs: histogram.max / NS_PER_MS,
    };
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #loop(
    socket: Socket,
    inFlight: number,
    endMs: number,
    onAnswer: (ms: number, isInTime: boolean) => void,
  ): Promise<void> {
    if (inFlight === 0) return Promise.resolve();
    return new Promise((resolve, reject) => {
      let open = inFlight;
      const onClose = () => reject(new Error('The broker closed the connection'));
      let rest: Buffer | null = null;
      const read = (piece: Buffer): void => {
        const bytes: Buffer = rest === null ? piece : Buffer.concat([rest, piece]);
        const nowMs = performance.now();
        let [at, answered] = [0, 0];
        while (bytes.length - at >= SIZE_SIZE_BYTES) {
          const end = at + SIZE_SIZE_BYTES + bytes.readUInt32BE(at);
          if (end > bytes.length) break;
          const answer = bytes.toString('latin1', at, end);
          at = end;
          answered++;
          const opaque = Number(/"opaque":(\d+)/.exec(answer)?.[1]);
          const sentAtMs = this.#sentAtMs.get(opaque);
          if (!answer.includes('"code":0,') || sentAtMs === undefined) {
            reject(new Error(`A send was refused: ${answer.slice(2 * SIZE_SIZE_BYTES)}`));
            return;
          }
          this.#sentAtMs.delete(opaque);
          onAnswer(nowMs - sentAtMs, nowMs <= endMs);
        }
        rest = at === bytes.length ? null : bytes.subarray(at);
        if (answered > 0 && nowMs < endMs) socket.write(this.#nextFrames(answered));
        else open -= answered;
        if (open > 0) return;
        socket.off('data', read).off('close', onClose);
        resolve();
      };
      socket.on('data', read);
      socket.once('close', onClose);
      socket.write(this.#nextFrames(inFlight));
    });
  }

  #nextFrames(count: number): Buffer {
    const { frame, idAt, keyAt, opaqueAt, queueAt } = this.#template;
    const frames = Buffer.allocUnsafe(count * frame.length);
    const nowMs = performance.now();
    for (let i = 0; i < count; i++) {
      const number = OPAQUE_FIRST + this.#sentCount++;
      const at = i * frame.length;
      const digits = String(number);
      frame.copy(frames, at);
      frames.write(digits, at + opaqueAt, 'latin1');
      frames.write(digits, at + idAt, 'latin1');
      const key = this.hasRandomKeys ? String(OPAQUE_FIRST + randomInt(OPAQUE_FIRST)) : digits;
      frames.write(key, at + keyAt, 'latin1');
      frames.write(String(number % QUEUE_COUNT), at + queueAt, 'latin1');
      this.#sentAtMs.set(number, nowMs);
    }
    return frames;
  }
}

function templateOf(topic: string, bodySizeBytes: number, keyProperty: string): Template {
  const counter = '0'.repeat(COUNTER_DIGITS);
  const id = randomBytes(11).toString('hex').toUpperCase() + counter;
  // Keys differ between runs, because a topic with a period would take them for repeats.
  const properties = `${keyProperty}\\u0001${id.slice(0, 6)}key-${counter}\\u0002UNIQ_KEY\\u0001${id}\\u0002WAIT\\u0001true`;
  const fields =
    `"a":"bench","b":"${topic}","c":"TBW102","d":"${QUEUE_COUNT}","e":"0","f":"0","g":"${Date.now()}",` +
    `"h":"0","i":"${properties}","j":"0","k":"false","m":"false"`;
  const header = `{"code":310,"extFields":{${fields}},"flag":0,"language":"JAVA","opaque":${counter},"serializeTypeCurrentRPC":"JSON","version":479}`;
  const sizes = Buffer.alloc(2 * SIZE_SIZE_BYTES);
  sizes.writeUInt32BE(SIZE_SIZE_BYTES + header.length + bodySizeBytes);
  sizes.writeUInt32BE(header.length, SIZE_SIZE_BYTES);
  const frame = Buffer.concat([sizes, Buffer.from(header), Buffer.alloc(bodySizeBytes, 'm')]);
  return {
    frame,
    opaqueAt: frame.indexOf('"opaque":') + '"opaque":'.length,
    idAt: frame.indexOf(id) + id.length - COUNTER_DIGITS,
    keyAt: frame.indexOf('key-') + 'key-'.length,
    queueAt: frame.indexOf('"e":"') + '"e":"'.length,
  };
}

function connected(address: string): Promise<Socket> {
  const cut = address.lastIndexOf(':');
  const port = Number(address.slice(cut + 1));
  return new Promise((resolve, reject) => {
    const socket = connect({ host: address.slice(0, cut), port, noDelay: true });
    socket.once('error', reject);
    socket.once('connect', () => resolve(socket));
  });
}
