/** JSON as RocketMQ's servers write it: keys of maps that are numbers stand without quotes. */
import { SourceError } from './classic-connection.ts';

export type Json = Readonly<Record<string, unknown>>;

/** @throws SourceError */
export function parseJavaJson(body: Uint8Array, from: string): Json {
  const json = decoded(body);
  if (isMap(json)) return json;
  throw new SourceError(`${from} did not answer with a JSON object`);
}

/** For an empty list RocketMQ sends no body. @throws SourceError */
export function parseJavaList(body: Uint8Array, from: string): readonly Json[] {
  const json = body.length === 0 ? [] : decoded(body);
  if (Array.isArray(json) && json.every(isMap)) return json;
  throw new SourceError(`${from} did not answer with a list of JSON objects`);
}

/** undefined if the body is not JSON. */
function decoded(body: Uint8Array): unknown {
  const text = Buffer.from(body).toString();
  const quoted = text.replace(
    /"(?:[^"\\]|\\.)*"|([{,])(-?\d+):/g,
    (whole, before?: string, key = '') => (before === undefined ? whole : `${before}"${key}":`),
  );
  try {
    return JSON.parse(quoted);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return undefined;
  }
}

export function isMap(json: unknown): json is Json {
  return typeof json === 'object' && json !== null && !Array.isArray(json);
}

/** Empty if the member is missing. */
export function mapIn(json: Json, name: string): Json {
  const value = json[name];
  return isMap(value) ? value : {};
}

/** @returns the entries of `name` whose values are maps */
export function mapsIn(json: Json, name: string): readonly (readonly [string, Json])[] {
  return Object.entries(mapIn(json, name)).flatMap(([key, value]) =>
    isMap(value) ? [[key, value] as const] : [],
  );
}

export function numberIn(json: Json, name: string, otherwise: number): number {
  const value = json[name];
  return typeof value === 'number' && Number.isSafeInteger(value) ? value : otherwise;
}

/** Reads a map from integers to integers. */
export function numbersIn(json: Json, name: string): ReadonlyMap<number, number> {
  const entries = Object.entries(mapIn(json, name)).flatMap(([key, value]) =>
    typeof value === 'number' ? [[Number(key), value] as const] : [],
  );
  return new Map(entries);
}

/** Empty if the member is missing. */
export function textIn(json: Json, name: string): string {
  const value = json[name];
  return typeof value === 'string' ? value : '';
}

/** @returns the elements of `name` that are maps */
export function listIn(json: Json, name: string): readonly Json[] {
  const value = json[name];
  return Array.isArray(value) ? value.filter(isMap) : [];
}
