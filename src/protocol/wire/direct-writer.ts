/**
 * A writer for the encoders that protobufjs generates. Its own writer makes an object for every tag and value, and then a
 * buffer; this one writes at once, into memory that it reuses. It has the types that RocketMQ's schema uses.
 */
import { ByteWriter } from './protobuf-bytes.ts';

export class DirectWriter {
  readonly output = new ByteWriter('call');
  /** Where each open nested message starts. */
  readonly #starts: number[] = [];
  #depth = 0;

  begin(): this {
    this.output.begin();
    this.#depth = 0;
    return this;
  }

  uint32(value: number): this {
    return this.int64(value >>> 0);
  }

  int32(value: number): this {
    return this.int64(value | 0);
  }

  int64(value: number): this {
    this.output.varint(value);
    return this;
  }

  bool(value: boolean): this {
    return this.int64(value ? 1 : 0);
  }

  float(value: number): this {
    this.output.fixed32(new Uint32Array(Float32Array.of(value).buffer)[0]!);
    return this;
  }

  string(value: string): this {
    this.output.text(value);
    return this;
  }

  bytes(value: Uint8Array): this {
    this.output.bytes(value);
    return this;
  }

  /** Begins a nested message. */
  fork(): this {
    this.#starts[this.#depth++] = this.output.beginMessage();
    return this;
  }

  /** Ends it. */
  ldelim(): this {
    this.output.endMessage(this.#starts[--this.#depth]!);
    return this;
  }
}
