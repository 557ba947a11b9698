/** The servers that have not finished the current step of a key rotation. The next step would cut such a server off, or its users. */
import { ARCHIVE_LAG_MS_MAX } from '../../protocol/requests/archive.ts';
import { plural } from '../output/text.ts';
import type { Rotation } from '../production/key-files.ts';
import { type KeyHolders, labelOf, type MemberKeys, type NameServerKeys } from './key-holders.ts';

export interface Laggard {
  readonly name: string;
  readonly why: string;
  /** It has not taken the step's file, or may not have. */
  readonly needsFile: boolean;
}

type Lag = Omit<Laggard, 'name'> | null;

export function laggardsOf(
  holders: KeyHolders,
  rotation: Rotation,
  archiver: 'awaited' | 'ignored',
): readonly Laggard[] {
  const { seen, members, nameServers } = holders;
  const isArchiverAwaited = archiver === 'awaited' && rotation.step === 'use';
  const all: readonly (readonly [string, Lag])[] = [
    ['the cluster', seen.absence && lacking('does not answer')],
    ...[...seen.silent.keys()].map(
      (name) => [`broker group ${name}`, lacking('does not answer')] as const,
    ),
    ...members.map((each) => [labelOf(each), memberLag(each, rotation)] as const),
    ...nameServers.map(
      (each) => [`name server ${each.address}`, nameServerLag(each, rotation)] as const,
    ),
    ['the archiver', isArchiverAwaited ? archiverLag(holders, rotation) : null],
  ];
  return all.flatMap(([name, lag]) => (lag === null ? [] : { name, ...lag }));
}

/** The broker groups that have secrets to encrypt again. None until every member encrypts with the new key. */
export function groupsToReseal({ members }: KeyHolders, rotation: Rotation): readonly string[] {
  if (rotation.step !== 'use') return [];
  const lags = members.map((each) => memberLag(each, rotation));
  if (lags.some((lag) => lag?.needsFile)) return [];
  return [...new Set(members.filter((_, at) => lags[at] !== null).map((each) => each.brokerGroup))];
}

function lacking(why: string): Lag {
  return { why, needsFile: true };
}

function memberLag({ said }: MemberKeys, { step, old, next }: Rotation): Lag {
  if ('why' in said) return lacking('does not answer');
  // After a restart, the node would have whatever is in that file.
  if (said.file?.problem !== undefined) return lacking(`refuses its file: ${said.file.problem}`);
  const { keys } = said.uses;
  if (keys.every(({ id }) => id !== next.id)) return lacking('lacks the new key');
  if (step === 'accept') return null;
  if (keys[0]?.id !== next.id) return lacking('still uses the old key');
  if (step === 'drop') return keys.length === 1 ? null : lacking('still accepts the old key');
  const count = keys.find(({ id }) => id === old.id)?.secretCount ?? 0;
  if (count === 0) return null;
  return { why: `has ${plural(count, 'secret')} under the old key`, needsFile: false };
}

function nameServerLag({ said }: NameServerKeys, { step, next }: Rotation): Lag {
  if ('why' in said) return lacking('does not answer');
  if (said.keyCount === 0) return null;
  if (!said.fingerprints.includes(next.fingerprint)) return lacking('lacks the new key');
  return step === 'drop' && said.keyCount > 1 ? lacking('still accepts the old key') : null;
}

/** One report without the old key is enough, so that a thief who reports with it cannot hold up the end. */
function archiverLag({ seen, members }: KeyHolders, { old }: Rotation): Lag {
  const keyIds = members.flatMap(({ said }) => ('why' in said ? [] : said.uses.archiverKeyIds));
  if (keyIds.some((id) => id !== old.id)) return null;
  if (keyIds.length > 0) return lacking('still uses the old key');
  const archives = seen.groups.flatMap(({ archive }) => (archive?.isBegun ? archive : []));
  if (archives.length === 0) return null;
  const isGone = archives.every(({ silentMs }) => silentMs > ARCHIVE_LAG_MS_MAX);
  return lacking(`does not report${isGone ? '; --without-archiver goes on without it' : ''}`);
}

/** `a, b: lacks the new key; c: does not answer` */
export function laggardsText(laggards: readonly Laggard[]): string {
  const namesOf = (why: string) => laggards.flatMap((each) => (each.why === why ? each.name : []));
  const reasons = new Set(laggards.map(({ why }) => why));
  return [...reasons].map((why) => `${namesOf(why).join(', ')}: ${why}`).join('; ');
}
