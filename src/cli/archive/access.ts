/** Opens the archive that a command names, and turns its failures into messages. */

import { createHash, createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto';
import { join, resolve } from 'node:path';
import { CorruptionError } from '../../base/errors.ts';
import { SMALL_FILE_SIZE_BYTES_MAX } from '../../base/text-file.ts';
import { directoryStore, type ObjectStore, StoreError } from '../../io/object-store.ts';
import { isArchiveUrl } from '../../protocol/archive-url.ts';
import { NewerRecord } from '../../protocol/wire/newer-record.ts';
import { Archive } from '../../store/archive/archive.ts';
import { HEAD_NAME } from '../../store/archive/format/records.ts';
import { ArchiveRefusal } from '../../store/archive/format/seal.ts';
import { ArchiveWriter } from '../../store/archive/write/archive-writer.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { printable } from '../output/text.ts';
import { signingKeyPair } from '../production/archiver-machine.ts';

export interface KeyOptions {
  readonly keyFile?: string;
  readonly publicKey?: string;
  readonly signingKey?: string;
}

export const KEY_FILE_OPTION = [
  '--key-file <path>',
  'file with the key that encrypts the archive',
] as const;
export const PUBLIC_KEY_OPTION = [
  '--public-key <path>',
  'refuse an archive that was not signed with this key',
] as const;
export const SIGNING_KEY_OPTION = [
  '--signing-key <path>',
  'Ed25519 key in PEM (default: archive-signing.key beside the contexts)',
] as const;

/** 128 bits in hex digits. */
const KEY_LENGTH_MIN = 32;
const [SECRET_MODE, PUBLIC_MODE] = [0o600, 0o644];

/** Normalises the text to the form that the setting `archive` has. */
export function archiveUrlOf(text: string): string {
  const given = text.trim().replace(/^s3:\/\//i, 's3://');
  const isRemote = /^[a-z][\w+]*:\/\//i.test(given) && !given.startsWith('file://');
  const url = isRemote ? given.replace(/\/+$/, '') : resolve(given.replace(/^file:\/\//, ''));
  if (given !== '' && isArchiveUrl(url) && !/^s3:.*\?/.test(url)) return url;
  // The error does not repeat the text, because it may hold a secret.
  throw usageError(
    'An archive is a directory, or s3://BUCKET/PREFIX',
    'the endpoint and the credentials of S3 come from AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
  );
}

export async function storeAt(
  { environment, note }: Invocation,
  url: string,
): Promise<ObjectStore> {
  return url.startsWith('s3://')
    ? environment.openBucket(url, (text) => note(printable(text)))
    : directoryStore(environment.stores.archives, url);
}

/** Tells an archive from a backup, for commands that accept both. */
export async function isArchive({ environment }: Invocation, text: string): Promise<boolean> {
  return (
    /^[a-z]\w*:\/\//i.test(text.trim()) ||
    (await environment.stores.disk.sizeOf(join(text, HEAD_NAME))) !== null
  );
}

export async function openArchive(
  invocation: Invocation,
  url: string,
  options: KeyOptions,
): Promise<Archive> {
  const { publicKey: path } = options;
  const publicKey = path === undefined ? null : pemKeyIn(invocation, path, createPublicKey);
  const archive = await Archive.open(await storeAt(invocation, url), {
    publicKey,
    masterKey: masterKeyIn(invocation, options.keyFile),
  });
  if (archive !== null) return archive;
  throw noArchiveAt(url);
}

export function noArchiveAt(url: string): CliError {
  return new CliError({
    exit: CLI_EXIT.notFound,
    what: `${printable(url)} holds no archive`,
    why: `there is no ${HEAD_NAME} in it`,
    todo: null,
  });
}

/** Opens a writer for an existing archive. */
export async function openWriter(
  invocation: Invocation,
  url: string,
  options: KeyOptions,
): Promise<ArchiveWriter> {
  const archive = await openArchive(invocation, url, options);
  return new ArchiveWriter(
    archive,
    pemKeyIn(invocation, signingKeyPath(invocation, options), createPrivateKey),
  );
}

/** Creates the archive if there is none, and in that case also the signing key if it is missing. */
export async function beginWriter(
  invocation: Invocation,
  url: string,
  cluster: string,
  options: KeyOptions,
): Promise<ArchiveWriter> {
  const { files } = invocation.environment;
  const [store, path] = [await storeAt(invocation, url), signingKeyPath(invocation, options)];
  const masterKey = masterKeyIn(invocation, options.keyFile);
  if (files.read(path) === null && (await store.get(HEAD_NAME)) === null) {
    const { privateKey, publicKey } = signingKeyPair();
    const publicPath = `${path.replace(/\.key$/, '')}.pub`;
    files.write(publicPath, publicKey, PUBLIC_MODE);
    files.write(path, privateKey, SECRET_MODE);
    invocation.note(
      `created the signing key ${path}: back it up. Auditors need only ${publicPath}`,
    );
  }
  return ArchiveWriter.open(
    store,
    cluster,
    {
      signingKey: pemKeyIn(invocation, path, createPrivateKey),
      masterKey,
    },
    url,
  );
}

function signingKeyPath({ environment }: Invocation, { signingKey }: KeyOptions): string {
  return signingKey ?? join(environment.configDirectory, 'archive-signing.key');
}

function textIn({ environment }: Invocation, path: string, todo: string): string {
  const text = environment.files.read(path, SMALL_FILE_SIZE_BYTES_MAX);
  if (text === null) throw usageError(`There is no file ${printable(path)}`, todo);
  return text.trim();
}

function pemKeyIn(
  invocation: Invocation,
  path: string,
  parse: (pem: string) => KeyObject,
): KeyObject {
  const todo =
    parse === createPublicKey
      ? 'give the .pub file of the archive'
      : 'give the --signing-key that the archive was created with';
  const text = textIn(invocation, path, todo);
  try {
    const key = parse(text);
    if (key.asymmetricKeyType === 'ed25519') return key;
  } catch (error) {
    if (!(error instanceof Error && 'code' in error)) throw error;
  }
  throw usageError(
    `${printable(path)} is not a ${parse === createPublicKey ? 'public' : 'private'} Ed25519 key in PEM`,
    todo,
  );
}

export function masterKeyIn(invocation: Invocation, path: string | undefined): Uint8Array | null {
  if (path === undefined) return null;
  const todo =
    'an existing archive needs its own key file. To create a new key: openssl rand -base64 32';
  const text = textIn(invocation, path, todo);
  // Decoding bytes that are not text would map different keys to the same one.
  if (text.length < KEY_LENGTH_MIN || !/^[!-~]+$/.test(text))
    throw usageError(
      `${printable(path)} is not one line of at least ${KEY_LENGTH_MIN} random characters`,
      todo,
    );
  return createHash('sha256').update(text).digest();
}

/** @returns the error to throw; unexpected errors are returned unchanged */
export function explainArchiveError(error: unknown, url: string): unknown {
  const [name, options] = [printable(url), { cause: error }];
  if (error instanceof ArchiveRefusal)
    return new CliError(
      { exit: CLI_EXIT.refused, what: `${name}: ${error.message}`, why: null, todo: error.todo },
      options,
    );
  if (error instanceof NewerRecord)
    return new CliError(
      {
        exit: CLI_EXIT.refused,
        what: `${name}: ${error.message}`,
        why: null,
        todo: 'use the release that the brokers run',
      },
      options,
    );
  if (error instanceof CorruptionError) {
    const todo = 'mq-raft archive verify lists all damaged objects';
    return new CliError(
      { exit: CLI_EXIT.unhealthy, what: `${name} is damaged`, why: printable(error.message), todo },
      options,
    );
  }
  if (!(error instanceof StoreError)) return error;
  return new CliError(
    {
      exit: CLI_EXIT.failure,
      what: `${name}: the store has failed`,
      why: printable(error.message),
      todo: null,
    },
    options,
  );
}

export function explained<T>(url: string, work: Promise<T>): Promise<T> {
  return work.catch((error: unknown) => Promise.reject(explainArchiveError(error, url)));
}
