/**
 * What was derived from the metadata of a call, kept on that object. A WeakMap would carry the notes of short calls into the old
 * generation, and each full collection would then take longer with every open stream.
 */
import type { Metadata } from '../../../rpc/http2/service.ts';

type Noted<Value> = Metadata & { [key: symbol]: Value | undefined };

export class MetadataNote<Value> {
  readonly #key = Symbol();

  get(metadata: Metadata): Value | undefined {
    return (metadata as Noted<Value>)[this.#key];
  }

  set(metadata: Metadata, value: Value): void {
    (metadata as Noted<Value>)[this.#key] = value;
  }
}
