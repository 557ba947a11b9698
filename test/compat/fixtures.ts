/** The files that the program of a release wrote, and the input from which it wrote them. */
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { Command } from '../../src/store/state/features/commands.ts';
import type { DedupWindowBounds } from '../../src/store/state/tables/messages/dedup-window.ts';
import type { Release } from './releases.ts';
import { COMMANDS, ENTRIES } from './sample-commands.ts';
import type { SampleEntry } from './sample-entry.ts';
import { LEVEL_3_ENTRIES } from './sample-level-3.ts';
import { LEVEL_4_ENTRIES } from './sample-level-4.ts';
import { LEVEL_5_ENTRIES } from './sample-level-5.ts';
import { LEVEL_6_ENTRIES } from './sample-level-6.ts';
import { LEVEL_2_ENTRIES, SMALL_WINDOW } from './sample-log.ts';

export interface StateFixture {
  readonly entries: readonly {
    readonly payloadOffset: number;
    readonly payload: string;
    /** null: the payload is given by its digest. */
    readonly results: readonly object[] | null;
    readonly digest: string;
  }[];
  readonly rows: readonly (readonly [string, string])[];
  readonly snapshot: readonly string[];
}

/** Values whose bytes are in `commands`. */
export interface SampleValues {
  readonly commands: readonly Command[];
}

export interface Samples {
  readonly values: () => SampleValues;
  /** The log behind `state`. */
  readonly entries: readonly SampleEntry[];
  readonly stateOptions: { readonly windowBounds?: DedupWindowBounds };
  /** In `directory`. */
  readonly topics: readonly string[];
  readonly auditedRequests: readonly string[];
}

const SAMPLES: Readonly<Record<string, Samples>> = {
  c32f520: {
    values: () => ({ commands: COMMANDS }),
    entries: ENTRIES,
    stateOptions: {},
    topics: ['gone', 'orders'],
    auditedRequests: [],
  },
  d51b0a7: laterSamples('d51b0a7', LEVEL_2_ENTRIES),
  '3fbae404': laterSamples('3fbae404', LEVEL_3_ENTRIES),
  '9f8d17bb': laterSamples('9f8d17bb', LEVEL_4_ENTRIES),
  '23f37f7b': laterSamples('23f37f7b', LEVEL_5_ENTRIES),
  '677c6ccc': laterSamples('677c6ccc', LEVEL_6_ENTRIES),
};

function laterSamples(commit: string, entries: readonly SampleEntry[]): Samples {
  return {
    values: () => fixture({ commit }, 'values'),
    entries,
    stateOptions: { windowBounds: SMALL_WINDOW },
    topics: ['accounts', 'alarms', 'gone', 'orders', 'reminders'],
    auditedRequests: ['userChange', 'accessPut', 'quotaPut'],
  };
}

export function samplesOf({ commit }: Pick<Release, 'commit'>): Samples {
  const samples = SAMPLES[commit];
  if (samples === undefined) throw new Error(`Release ${commit} has no samples`);
  return samples;
}

/** `{ "$bytes": "00ff" }` stands for bytes. */
export function fixture<T>({ commit }: Pick<Release, 'commit'>, name: string): T {
  const text = gunzipSync(readFileSync(`test/compat/${commit}/${name}.json.gz`)).toString();
  return JSON.parse(text, (_, value) =>
    typeof value?.$bytes === 'string' ? Uint8Array.from(Buffer.from(value.$bytes, 'hex')) : value,
  ) as T;
}

export function writeFixture(
  { commit }: Pick<Release, 'commit'>,
  name: string,
  value: unknown,
): void {
  const text = JSON.stringify(value, (_, item) => {
    if (item instanceof Map) return Object.fromEntries(item);
    return item instanceof Uint8Array ? { $bytes: hex(item) } : item;
  });
  mkdirSync(`test/compat/${commit}`, { recursive: true });
  writeFileSync(`test/compat/${commit}/${name}.json.gz`, gzipSync(text, { level: 9 }));
}

/** Contents in base64, by relative path. */
export type Files = Readonly<Record<string, string>>;

/** Locks, and the key and the certificate that a node makes for itself. */
const LEFT_OUT = ['LOCK', 'lock.mdb', 'key.pem', 'cert.pem'];

export function filesIn(directory: string): Files {
  return Object.fromEntries(
    readdirSync(directory, { recursive: true, withFileTypes: true })
      .filter((file) => file.isFile() && !LEFT_OUT.includes(file.name))
      .map((file) => join(file.parentPath, file.name))
      .map((path) => [relative(directory, path), readFileSync(path).toString('base64')]),
  );
}

export function unpack(files: Files, directory: string): void {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), Buffer.from(content, 'base64'), { mode: 0o600 });
  }
}

export const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

const SHOWN_SIZE_BYTES_MAX = 8_192;

/** A long payload is given by its digest, so that the fixtures stay small. */
export function payloadText(payload: Uint8Array): string {
  if (payload.length <= SHOWN_SIZE_BYTES_MAX) return hex(payload);
  return `sha256:${createHash('sha256').update(payload).digest('hex')}`;
}

/** `read` without the properties that `sample` lacks: later programs add fields, and read them as absent. */
export function knownPart(read: unknown, sample: unknown): unknown {
  if (read instanceof Uint8Array) return Uint8Array.from(read);
  if (read instanceof Map) return knownPart(Object.fromEntries(read), sample);
  if (!isObject(read) || !isObject(sample)) return read;
  if (Array.isArray(read)) return read.map((item, i) => knownPart(item, sample[i]));
  return Object.fromEntries(
    Object.keys(sample).map((name) => [name, knownPart(read[name], sample[name])]),
  );
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null;
}
