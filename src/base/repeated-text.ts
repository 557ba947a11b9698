/** Decodes UTF-8 that is usually the same as last time, such as the topic of consecutive messages. */
import { ByteBuilder, commonSizeBytes } from './byte-builder.ts';

export class RepeatedText {
  readonly #last = new ByteBuilder();
  #text = '';

  read(view: DataView, from: number, to: number): string {
    const last = this.#last;
    if (to - from !== last.length || commonSizeBytes(last, view, from) < last.length) {
      this.#text = last
        .clear()
        .copy(view, from, to - from)
        .bytes.toString('utf8', 0, last.length);
    }
    return this.#text;
  }
}
