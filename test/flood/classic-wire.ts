/** Sends as RocketMQ's classic Java client writes them. */
import { randomBytes } from 'node:crypto';
import { ByteBuilder } from '../../src/base/byte-builder.ts';
import { SIZE_SIZE_BYTES } from '../../src/base/frame-splitter.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../src/protocol/remoting/codes.ts';
import { HEADER_AT } from '../../src/protocol/remoting/frame.ts';
import {
  NUMBER_DIGITS,
  NUMBER_FIRST,
  NUMBER_MARK,
  type SendShape,
  stamp,
  type Template,
  templateOf,
  Wire,
  type WireListener,
} from './wire.ts';

const CODE_AT = HEADER_AT + '{"code":'.length;
/** What follows the opaque in an answer, without the digits of the version. */
const AFTER_OPAQUE = ',"serializeTypeCurrentRPC":"JSON","version":}'.length;
const REFUSAL_OPAQUE_AT = HEADER_AT + '{"code":2,"flag":1,"language":"OTHER","opaque":'.length;
const VERSION_DIGITS = 3;
const [ZERO, COMMA, COLON] = Buffer.from('0,:');
const OPAQUE_NAME = '"opaque":';

export class ClassicWire extends Wire {
  readonly #template: Template;

  constructor(address: string, listener: WireListener, shape: SendShape, queueId: number) {
    super(address, listener);
    this.#template = templateOf(frameOf(shape, queueId));
  }

  send(number: number): void {
    const at = this.output.length;
    stamp(this.#template, this.output.append(this.#template.bytes).bytes, at, number);
  }

  /** The protocol cannot cancel. */
  giveUp(): void {}

  protected read(bytes: Buffer): number {
    let at = 0;
    while (bytes.length - at >= SIZE_SIZE_BYTES) {
      const end = at + SIZE_SIZE_BYTES + bytes.readUInt32BE(at);
      if (end > bytes.length) break;
      const code = bytes[at + CODE_AT + 1] === COMMA ? bytes[at + CODE_AT]! - ZERO! : -1;
      const refusal = code === RESPONSE_CODE.systemBusy ? 'refused' : 'failed';
      const outcome = code === RESPONSE_CODE.success ? 'stored' : refusal;
      this.listener.onAnswer(opaqueIn(bytes, at, end) - NUMBER_FIRST, outcome);
      at = end;
    }
    return at;
  }
}

/** A search costs more than the broker's refusal, so the usual places are tried first. */
function opaqueIn(bytes: Buffer, from: number, to: number): number {
  const isAt = (at: number) => bytes[at - 1] === COLON && bytes[at + NUMBER_DIGITS] === COMMA;
  let at = to - AFTER_OPAQUE - VERSION_DIGITS - NUMBER_DIGITS;
  if (!isAt(at)) at = from + REFUSAL_OPAQUE_AT;
  if (!isAt(at)) at = bytes.indexOf(OPAQUE_NAME, from, 'latin1') + OPAQUE_NAME.length;
  let opaque = 0;
  for (const end = at + NUMBER_DIGITS; at < end; at++) opaque = 10 * opaque + bytes[at]! - ZERO!;
  return opaque;
}

function frameOf({ batchCount, bodySizeBytes, topic }: SendShape, queueId: number): Buffer {
  const newId = () => randomBytes(11).toString('hex').toUpperCase() + NUMBER_MARK;
  const propertiesOf = () => `UNIQ_KEY\x01${newId()}\x02WAIT\x01true`;
  const each = Buffer.alloc(bodySizeBytes, 'm');
  const isBatch = batchCount > 1;
  const batch = new ByteBuilder();
  for (let count = 0; isBatch && count < batchCount; count++) {
    const properties = propertiesOf();
    // The sizes and the flag take 22 bytes (batch-body.ts).
    batch.u32(22 + each.length + properties.length);
    batch.u32(0).u32(0).u32(0).u32(each.length).append(each);
    batch.u8(0).u8(properties.length).binary(properties);
  }
  const body = isBatch ? batch.take() : each;
  // biome-ignore format: the letters are the protocol's
  const extFields = {
    a: 'flood', b: topic, c: 'TBW102', d: '4', e: `${queueId}`, f: '0', g: `${Date.now()}`, h: '0',
    i: isBatch ? 'WAIT\x01true' : propertiesOf(), j: '0', k: 'false', m: `${isBatch}`,
  };
  const code = isBatch ? REQUEST_CODE.sendBatchMessage : REQUEST_CODE.sendMessageV2;
  const header = `{"code":${code},"extFields":${JSON.stringify(extFields)},"flag":0,"language":"JAVA",${OPAQUE_NAME}${NUMBER_MARK},"serializeTypeCurrentRPC":"JSON","version":479}`;
  const frame = new ByteBuilder().u32(SIZE_SIZE_BYTES + header.length + body.length);
  return frame.u32(header.length).binary(header).append(body).take();
}
