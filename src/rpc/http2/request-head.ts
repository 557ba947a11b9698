/** Checks the headers of a request (RFC 9113, sections 8.2 and 8.3), and picks out what gRPC and the service read. */
import type { Field } from './hpack.ts';
import { METADATA_FREE_BYTES } from './limits.ts';
import type { Metadata } from './service.ts';

const NAME = /^:?[a-z0-9!#$%&'*+.^_`|~-]+$/;
const FORBIDDEN_IN_VALUE = /[\0\r\n]/;
const CONNECTION_SPECIFIC = /^(connection|keep-alive|proxy-connection|transfer-encoding|upgrade)$/;
/** A call keeps the name of its encoding. */
const ENCODING_LENGTH_MAX = 32;
const COLON = 0x3a;
/** Only the first value of these counts. The Go client repeats its headers at each retry. */
const SINGLE_VALUED = new Set(['authorization', 'content-type', 'host', 'user-agent']);

/** gRPC allows eight digits. A longer number is still unambiguous. */
const TIMEOUT = /^\d{1,15}\s*[HMSmun]$/;
const UNIT_MS = new Map(Object.entries({ H: 3.6e6, M: 6e4, S: 1e3, m: 1, u: 1e-3, n: 1e-6 }));

/** The headers that are kept, each in its slot. The service's follow, and metadata begins at `:scheme`. */
const OWN_NAMES = [
  ':method',
  ':path',
  'content-type',
  'content-length',
  'grpc-timeout',
  'grpc-encoding',
  'host',
  ':scheme',
  ':authority',
];
const [METHOD, PATH, CONTENT_TYPE, CONTENT_LENGTH, GRPC_TIMEOUT, ENCODING] = [0, 1, 2, 3, 4, 5];
const [HOST, SCHEME, AUTHORITY] = [6, 7, 8];

export type Slots = ReadonlyMap<string, number>;
type Values = (string | undefined)[];

export function slotsFor(metadataNames: readonly string[]): Slots {
  return new Map([...new Set([...OWN_NAMES, ...metadataNames])].map((name, slot) => [name, slot]));
}

/** One for each connection. Its members describe the request that was read last. */
export class RequestHead {
  metadata: Metadata = { get: () => [] };
  /** 0 if `metadata` is that of the request before. */
  newMetadataBytes = 0;
  path = '';
  isHead = false;
  isGrpc = false;
  encoding = '';
  /** NaN without the header. */
  contentLength = Number.NaN;
  timeout: string | undefined;
  readonly #slots: Slots;
  readonly #fixed: ReadonlyMap<string, string>;
  readonly #values: Values;
  #known: Values = [];

  /** @param fixed metadata of every call, which the client cannot set */
  constructor(slots: Slots, fixed: ReadonlyMap<string, string>) {
    this.#slots = slots;
    this.#fixed = fixed;
    this.#values = Array.from(slots, () => undefined);
  }

  /** The last headers stay in memory after their call has ended. */
  get heldBytes(): number {
    return Math.max(0, lengthOf(this.#values) + lengthOf(this.#known) - 2 * METADATA_FREE_BYTES);
  }

  /** @returns false if the request is malformed */
  read(fields: readonly Field[]): boolean {
    const values = this.#values.fill(undefined);
    // Otherwise a malformed request would leave these in memory, uncounted.
    this.path = this.timeout = '';
    let isPastPseudo = false;
    for (const field of fields) {
      if (!isValid(field)) return false;
      const { name, value } = field;
      const slot = this.#slots.get(name);
      if (name.charCodeAt(0) !== COLON) isPastPseudo = true;
      else if (isPastPseudo || slot === undefined || values[slot] !== undefined) return false;
      if (slot === undefined) continue;
      const before = values[slot];
      if (before === undefined) values[slot] = value;
      else if (!SINGLE_VALUED.has(name)) values[slot] = `${before}, ${value}`;
    }
    if (!values[METHOD] || !values[SCHEME] || !values[PATH]) return false;
    const length = values[CONTENT_LENGTH];
    if (length !== undefined && !/^\d{1,15}$/.test(length)) return false;
    values[AUTHORITY] ??= values[HOST];
    const encoding = values[ENCODING] ?? 'identity';
    this.path = values[PATH];
    this.isHead = values[METHOD] === 'HEAD';
    this.isGrpc = values[CONTENT_TYPE]?.startsWith('application/grpc') === true;
    this.encoding = encoding.length <= ENCODING_LENGTH_MAX ? encoding : 'unknown';
    this.contentLength = Number(length);
    this.timeout = values[GRPC_TIMEOUT];
    this.#recognise();
    return true;
  }

  #recognise(): void {
    const values = this.#values;
    this.newMetadataBytes = 0;
    let slot = SCHEME;
    while (slot < values.length && values[slot] === this.#known[slot]) slot++;
    if (slot === values.length) return;
    this.#known = values.map((value, at) => (at < SCHEME ? undefined : value));
    this.newMetadataBytes = lengthOf(this.#known);
    this.metadata = metadataOf(this.#slots, this.#known, this.#fixed);
  }
}

function lengthOf(values: Values): number {
  let length = 0;
  for (const value of values) length += value?.length ?? 0;
  return length;
}

function metadataOf(slots: Slots, values: Values, fixed: ReadonlyMap<string, string>): Metadata {
  return {
    get: (name) => {
      const slot = slots.get(name);
      const value = slot === undefined ? fixed.get(name) : values[slot];
      return value === undefined ? [] : [value];
    },
  };
}

function isValid(field: Field): boolean {
  const { name, value } = field;
  field.isChecked ||=
    NAME.test(name) &&
    !FORBIDDEN_IN_VALUE.test(value) &&
    !CONNECTION_SPECIFIC.test(name) &&
    (name !== 'te' || value === 'trailers');
  return field.isChecked;
}

export function areValidTrailers(fields: readonly Field[]): boolean {
  return fields.every((field) => isValid(field) && field.name.charCodeAt(0) !== COLON);
}

/** @returns infinity without the header, and NaN if it is malformed */
export function timeoutMsOf(text: string | undefined): number {
  if (text === undefined) return Number.POSITIVE_INFINITY;
  if (!TIMEOUT.test(text)) return Number.NaN;
  return Math.floor(Number.parseInt(text, 10) * UNIT_MS.get(text.charAt(text.length - 1))!);
}
