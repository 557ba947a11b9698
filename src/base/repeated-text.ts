/** Decodes bytes that are usually the same as last time, such as the topic of consecutive messages. */
import { ByteBuilder, commonSizeBytes } from './byte-builder.ts';

export class RepeatedText {
  readonly #last = new ByteBuilder();
  readonly #decode: (bytes: ByteBuilder) => string;
  #text = '';

  constructor(decode = ({ bytes, length }: ByteBuilder) => bytes.toString('utf8', 0, length)) {
    this.#decode = decode;
  }

  read(view: DataView, from: number, to: number): string {
    const last = this.#last;
    if (to - from !== last.length || commonSizeBytes(last, view, from) < last.length) {
      this.#text = this.#decode(last.clear().copy(view, from, to - from));
    }
    return this.#text;
  }
}
