/**
 * The identity of a command, from a file, the environment or the context. Secrets are never flags, which other users of
 * the machine can see.
 */

import { resolve } from 'node:path';
import { nonAsciiIn, oddCharacterIn } from '../../base/odd-characters.ts';
import { SMALL_FILE_SIZE_BYTES_MAX } from '../../base/text-file.ts';
import { parseToken } from '../../protocol/security/access-token.ts';
import { isKeyList, KEY_REREAD_MS, parseKeyFile } from '../../protocol/security/key-file.ts';
import type { Credentials } from '../../protocol/security/signature.ts';
import { CliError, usageError } from './cli-error.ts';
import { type CallCredentials, type CliEnvironment, UserFileError } from './environment.ts';
import { CLI_EXIT } from './exit-codes.ts';

export interface CredentialFlags {
  readonly credentials?: string;
  /** Set by `login` and `logout`, which use none. */
  readonly isAnonymous?: true;
}

type KeyIdentity = Credentials & { readonly clusterKey: string; readonly keyPath: string };

export type Identity = CallCredentials | KeyIdentity | { readonly certificatePath: string };

/** @returns null if no credentials are given */
export function chosenCredentials(
  { credentials: path, isAnonymous }: CredentialFlags,
  { files, variables }: Pick<CliEnvironment, 'files' | 'variables'>,
  ofContext: string | null,
  note: (text: string) => void,
): Identity | null {
  if (isAnonymous) return null;
  const { MQ_RAFT_USER: user = '', MQ_RAFT_SECRET: secret = '' } = variables;
  if (path !== undefined) return readCredentials(resolve(path), files, note);
  if (user !== '' && secret !== '') return { user: checkedUser(user, 'MQ_RAFT_USER'), secret };
  if (user !== '') note('MQ_RAFT_USER is ignored, because MQ_RAFT_SECRET is not set');
  if (secret !== '') note('MQ_RAFT_SECRET is ignored, because MQ_RAFT_USER is not set');
  const token = variables['MQ_RAFT_TOKEN']?.trim() ?? '';
  if (token !== '') return checkedToken(token, 'MQ_RAFT_TOKEN');
  const other = variables['MQ_RAFT_CREDENTIALS'] || ofContext;
  return other === null ? null : readCredentials(resolve(other), files, note);
}

/** The name travels in a header, which takes printable ASCII only. */
function checkedUser(user: string, source: string): string {
  const odd = nonAsciiIn(user);
  if (odd === null) return user;
  throw usageError(`${source} has ${odd}`, 'a user name may contain only A-Z a-z 0-9 _ - . @');
}

function checkedToken(token: string, source: string): Identity {
  if (parseToken(token) !== null) return { token };
  throw usageError(
    `${source} does not hold a complete token`,
    'create one with `mq-raft user token NAME`',
  );
}

/** RocketMQ's `tools.yml`, a token, a client certificate with its key, or the cluster key. */
function readCredentials(
  path: string,
  files: CliEnvironment['files'],
  note: (text: string) => void,
): Identity {
  const text = files.read(path, SMALL_FILE_SIZE_BYTES_MAX)?.trim() ?? '';
  if (text.includes('-----BEGIN ')) return { certificatePath: path };
  if (text.startsWith('mqr1.')) return checkedToken(text, path);
  const settingOf = (name: string): string => {
    const [first, ...others] = text.matchAll(new RegExp(`^\\s*${name}[ \\t]*[:=](.*)`, 'gm'));
    if (others.length > 0)
      note(`${path} has ${name} ${others.length + 1} times: the first is used`);
    const value = first?.[1]?.trim() ?? '';
    return /^(["'])(.*?)\1/.exec(value)?.[2] ?? value.replace(/\s+#.*/, '');
  };
  const [user, secret] = [settingOf('accessKey'), settingOf('secretKey')];
  if (user !== '' && secret !== '')
    return { user: checkedUser(user, `The accessKey in ${path}`), secret };
  const key = keyIdentityOf(path, text);
  if (key !== null) return key;
  throw new CliError({
    exit: CLI_EXIT.usage,
    what: `${path} has no credentials`,
    why: whyNone(text, user === '' ? 'accessKey' : 'secretKey'),
    todo: 'write two lines into it: accessKey: NAME, and secretKey: SECRET',
  });
}

function keyIdentityOf(keyPath: string, text: string): KeyIdentity | null {
  const isBare = /^\S+$/.test(text) && !/accessKey|secretKey/.test(text);
  const file = isBare || isKeyList(text) ? parseKeyFile(text) : null;
  if (file === null || 'problem' in file) return null;
  return { ...file.keys[0].operator, clusterKey: file.keys[0].text, keyPath };
}

/** Credentials that follow their key file, so that a long command such as the archiver outlives a rotation. */
export function followingKeyFile(
  first: KeyIdentity,
  { clock, files }: Pick<CliEnvironment, 'clock' | 'files'>,
): Credentials {
  let [current, readAtMs] = [first, clock.monotonicMs()];
  return {
    user: first.user,
    get secret() {
      if (clock.monotonicMs() - readAtMs < KEY_REREAD_MS) return current.secret;
      readAtMs = clock.monotonicMs();
      try {
        current = keyIdentityOf(first.keyPath, files.read(first.keyPath)?.trim() ?? '') ?? current;
      } catch (error) {
        // The file is being replaced. If it stays unusable, a rotation names this caller and waits.
        if (!(error instanceof UserFileError)) throw error;
      }
      return current.secret;
    },
  };
}

function whyNone(text: string, missing: string): string {
  if (text === '') return 'it is empty or missing';
  const odd = oddCharacterIn(text);
  return odd === null ? `no line gives ${missing} a value` : `it has ${odd}`;
}
