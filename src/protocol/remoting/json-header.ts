/**
 * The header as JSON. Clients differ: C++ writes numbers where others write texts, and Go reads texts only, so both
 * are understood and texts are written.
 */
import type { ByteBuilder } from '../../base/byte-builder.ts';
import { CorruptionError } from '../../base/errors.ts';
import type { FrameHeader } from './header-flags.ts';
import { flagOf, isOneway, isResponse, languageOf } from './header-flags.ts';
import { type ExtFields, ObjectFields } from './object-fields.ts';

const INT_MAX = 2 ** 31 - 1;

const TAIL = Buffer.from(',"serializeTypeCurrentRPC":"JSON","version":');

/** Writes the JSON by hand, because every answer passes here and `JSON.stringify` takes several times as long. */
export function writeJsonHeader(target: ByteBuilder, header: FrameHeader): void {
  const { code, opaque, language, version, remark, fields } = header;
  target.binary('{"code":').decimal(code);
  let isFirst = true;
  fields.forEach((value, name) => {
    writeEscaped(target.binary(isFirst ? ',"extFields":{"' : '","'), name).binary('":"');
    if (typeof value === 'number') target.decimal(value);
    else writeEscaped(target, String(value));
    isFirst = false;
  });
  target.binary(isFirst ? ',"flag":' : '"},"flag":').decimal(flagOf(header));
  target.binary(',"language":"').binary(language).binary('","opaque":').decimal(opaque);
  if (remark !== null) writeEscaped(target.binary(',"remark":"'), remark).binary('"');
  target.append(TAIL).decimal(version).binary('}');
}

function writeEscaped(target: ByteBuilder, text: string): ByteBuilder {
  return target.plainText(text) ? target : target.text(JSON.stringify(text).slice(1, -1));
}

/** @throws CorruptionError */
export function decodeJsonHeader(text: string): FrameHeader {
  const json = objectIn(text);
  const remark = json['remark'];
  const flag = int(json['flag'], 'flag');
  return {
    code: int(json['code'], 'code'),
    opaque: int(json['opaque'], 'opaque'),
    isResponse: isResponse(flag),
    isOneway: isOneway(flag),
    language: languageOf(json['language']),
    version: int(json['version'], 'version'),
    remark: typeof remark === 'string' ? remark : null,
    fields: fieldsIn(json['extFields']),
  };
}

function objectIn(text: string): Readonly<Record<string, unknown>> {
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new CorruptionError('The header of a frame is not valid JSON', { cause: error });
  }
  if (isObject(json)) return json;
  throw new CorruptionError('The header of a frame is not a JSON object');
}

/** An absent value counts as 0, as in Java. */
function int(json: unknown, name: string): number {
  const value = json ?? 0;
  if (Number.isInteger(value) && Math.abs(value as number) <= INT_MAX) return value as number;
  throw new CorruptionError(`The header of a frame has a "${name}" that is not a number`);
}

function fieldsIn(json: unknown): ExtFields {
  if (json === undefined || json === null) return NO_FIELDS;
  if (!isObject(json)) throw new CorruptionError('The fields of a frame are not a JSON object');
  for (const name in json) {
    const value = json[name];
    // A null field counts as absent, as in Java.
    if (value === null) delete json[name];
    else if (typeof value === 'object')
      throw new CorruptionError('A field of a frame is not a string');
  }
  // Nulls and objects were excluded above.
  return new ObjectFields(json as Record<string, string | number | boolean>);
}

const NO_FIELDS = new ObjectFields({});

function isObject(json: unknown): json is Record<string, unknown> {
  return typeof json === 'object' && json !== null && !Array.isArray(json);
}
