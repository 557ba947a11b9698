/** What the log commands share: sizes, paths, damage and memberships, as text and as JSON. */
import { isJoint, type LoggedMembership, type Membership } from '../../raft/membership.ts';
import type { Damage, DamageKind } from '../../store/offline/inspect/damage.ts';
import { type Paint, printable, wrap } from './text.ts';

export { sizeText } from '../../base/size-text.ts';

export function entryCountText(count: number): string {
  return `${count} ${count === 1 ? 'entry' : 'entries'}`;
}

/** The path relative to the store's directory. */
export function relativePath(path: string, directory: string): string {
  const prefix = `${directory}/`;
  return path.startsWith(prefix) ? path.slice(prefix.length) : path;
}

/** `label  text`, wrapped with a hanging indent. */
export function labelled(label: string, text: string, at: number, columns: number): string[] {
  return wrap(text, Math.max(columns - at, 20)).map(
    (line, i) => `${(i === 0 ? label : '').padEnd(at)}${line}`,
  );
}

/** Wraps `text` after a head that is wider than the indent of the following lines. */
export function continued(
  head: { readonly text: string; readonly width: number },
  text: string,
  at: number,
  columns: number,
): string[] {
  // Treat the overhang of the head as a first word. Two spaces follow it, and wrapping counts one.
  const room = Math.max(columns - at, 20);
  const stand = '-'.repeat(Math.max(0, head.width - at) + 1);
  const [first = '', ...rest] = wrap(`${stand} ${text}`.trim(), room);
  const behind = first.slice(stand.length).trimStart();
  const lines = [`${head.text}${behind === '' ? '' : `  ${behind}`}`];
  return [...lines, ...rest.map((line) => ' '.repeat(at) + line)];
}

const WHAT: Readonly<Record<DamageKind, string>> = {
  superblock: 'superblock',
  base: 'base',
  durableRing: 'durable.ring',
  segmentMissing: 'segment missing',
  segmentSize: 'size of a segment',
  segmentHeader: 'segment header',
  segmentHeaderCopy: 'one copy of a segment header',
  unreadable: 'unreadable on disk',
  entryHeader: 'entry missing',
  missingEntries: 'a hole in the log',
  tailBytes: 'bytes after the log',
  order: 'entries out of order',
  chain: 'broken chain of entries',
  payload: 'payload',
  padding: 'padding',
  record: 'record',
  membership: 'membership',
  queueOffset: 'gap or repeat in a queue',
  topic: 'message without a queue',
  logEnd: 'end of the log',
  term: 'term',
};

/** Damage with valid checksums: the data was written this way. */
const WRITTEN_SO: readonly DamageKind[] = ['record', 'membership', 'queueOffset', 'topic'];
/** Damage that is located by file position rather than by entry. */
const NOT_OF_AN_ENTRY: readonly DamageKind[] = [
  'entryHeader',
  'missingEntries',
  'segmentHeader',
  'segmentHeaderCopy',
  'tailBytes',
  'logEnd',
];
const LABELS_AT = 12;

export function damageText(
  damage: Damage,
  number: number,
  directory: string,
  columns: number,
  paint: Paint,
): string {
  const { kind, index, expected, found } = damage;
  const entry = index === null || NOT_OF_AN_ENTRY.includes(kind) ? '' : `, entry ${index}`;
  const lines = [
    ['  where', placeText(damage, directory)],
    ['  expected', printable(expected)],
    ['  found', printable(found)],
    ['  so', meaningOf(damage)],
  ] as const;
  const title = paint(`damage ${number}: ${WHAT[kind]}${entry}`, 'bad');
  const rest = lines.flatMap(([label, text]) => labelled(label, text, LABELS_AT, columns));
  return `${[title, ...rest].join('\n')}\n`;
}

function placeText({ path, position, sizeBytes, physicalOffset }: Damage, directory: string) {
  const file = relativePath(path, directory);
  if (position === null) return file;
  const size = sizeBytes === null ? '' : `, ${sizeBytes === 1 ? '1 byte' : `${sizeBytes} bytes`}`;
  const offset = physicalOffset === null ? '' : `, physical offset ${physicalOffset}`;
  return `${file} at byte ${position}${size}${offset}`;
}

function meaningOf({ kind, belowWatermark }: Damage): string {
  if (kind === 'segmentHeaderCopy')
    return 'the other copy is good: the next start replaces this one';
  if (WRITTEN_SO.includes(kind)) return 'its checksums are valid: it was written this way';
  if (belowWatermark === null)
    return 'outside the log: in the metadata of this node, not its entries';
  if (belowWatermark) return 'below the watermark: was durable here, so this is disk corruption';
  return 'above the watermark: may be the torn end of a last write';
}

export function damageJson(damage: Damage, directory: string): object {
  const { kind, path, position, sizeBytes, physicalOffset, index, expected, found } = damage;
  return {
    kind: 'logDamage',
    damage: kind,
    file: relativePath(path, directory),
    position,
    sizeBytes,
    physicalOffset: textOrNull(physicalOffset),
    index: textOrNull(index),
    expected,
    found,
    belowWatermark: damage.belowWatermark,
  };
}

export function textOrNull(value: number | null): string | null {
  return value === null ? null : String(value);
}

/** `voters n1, n2, n3; learner n4; changing from n1, n2`. */
export function membershipText(membership: Membership): string {
  const { voters, outgoing, learners, removed } = membership;
  const parts = [`${voters.length === 1 ? 'voter' : 'voters'} ${voters.join(', ')}`];
  if (isJoint(membership)) parts.push(`joint with outgoing ${outgoing.join(', ')}`);
  if (learners.length > 0) {
    parts.push(`${learners.length === 1 ? 'learner' : 'learners'} ${learners.join(', ')}`);
  }
  if (removed.length > 0) parts.push(`removed ${removed.join(', ')}`);
  const { policy, incarnation } = membership;
  if (policy?.commitsInTwo) parts.push(`commits in two ${policy.commitsInTwo}s`);
  if (incarnation)
    parts.push(`incarnation ${incarnation.number}, forked after entry ${incarnation.forkIndex}`);
  return printable(parts.join('; '));
}

export function membershipJson({
  members,
  voters,
  outgoing,
  learners,
  removed,
  policy,
  incarnation,
}: Membership): object {
  return {
    voters,
    outgoing,
    learners,
    removed,
    members: members.map(({ nodeId, storeUuid, raftAddress, priority, ...site }) => ({
      id: nodeId,
      storeUuid,
      raft: raftAddress,
      priority,
      ...site,
    })),
    ...(policy && { policy }),
    ...(incarnation && {
      incarnation: { ...incarnation, forkIndex: String(incarnation.forkIndex) },
    }),
  };
}

export function loggedMembershipJson({ index, membership }: LoggedMembership): object {
  return { index: String(index), ...membershipJson(membership) };
}
