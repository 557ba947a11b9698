/** Splits a stream of text into top-level JSON objects: one per line, pretty-printed, or the items of an array. */

export interface Piece {
  readonly text: string;
  /** Where it starts, from 1. */
  readonly lineNumber: number;
}

const BETWEEN_OBJECTS = ' \t\r\n,[]';

export class JsonObjects {
  #text = '';
  #startLine = 1;
  #line = 1;
  #depth = 0;
  #isInString = false;
  #isEscaped = false;

  /** The unfinished object, if any. */
  get rest(): Piece {
    return { text: this.#text, lineNumber: this.#startLine };
  }

  /** Does not validate: text outside an object is returned up to the end of its line, for the parser to refuse. */
  *push(chunk: string): Generator<Piece> {
    for (const character of chunk) {
      if (this.#text === '') this.#startLine = this.#line;
      if (character === '\n') this.#line++;
      if (this.#text === '' && BETWEEN_OBJECTS.includes(character)) continue;
      this.#text += character;
      if (!this.#endsPiece(character)) continue;
      yield this.rest;
      this.#text = '';
    }
  }

  #endsPiece(character: string): boolean {
    if (character === '\n') return this.#depth === 0 || this.#isInString;
    if (this.#isEscaped) this.#isEscaped = false;
    else if (character === '"') this.#isInString = !this.#isInString;
    else if (this.#isInString) this.#isEscaped = character === '\\';
    else if (character === '{') this.#depth++;
    else if (character === '}') return --this.#depth <= 0;
    return false;
  }
}
