/** Collects the files of a support bundle. A part that fails is recorded as missing and does not stop the others. */

import { crc32 } from 'node:zlib';
import { mapBounded } from '../../base/map-bounded.ts';
import { redact, redactJsonPiece } from '../../base/redact.ts';
import { MIB } from '../../base/sizes.ts';
import { clusterStatus, type GroupStatus, type MemberStatus } from '../../client/cluster-status.ts';
import { NO_NODE_REGISTERED } from '../../client/every-node.ts';
import { GROUPS_AT_ONCE_MAX } from '../../client/limits.ts';
import { NoNodesKnown } from '../../client/node-directory.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import type { DiagnosticFile } from '../../protocol/requests/activity.ts';
import { usageError } from '../invocation/cli-error.ts';
import type { CliEnvironment, Output } from '../invocation/environment.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { readTextInput } from '../invocation/text-input.ts';
import { type ArchivedFile, CompressedText } from './archive.ts';

export type RunCli = (args: readonly string[], environment: CliEnvironment) => Promise<number>;

export interface Collected {
  /** The collected files, with secrets redacted. */
  readonly files: ArchivedFile[];
  readonly missing: { readonly name: string; readonly why: string }[];
}

type Command = readonly [file: string, words: string, ...flags: string[]];

/** None of these commands prints a message, a key or a user. */
const CLUSTER_COMMANDS = {
  'status.txt': 'status',
  'status.json': 'status -o json',
  'topics.json': 'topic list -o json',
  'groups.json': 'group list -o json',
};
const BROKER_GROUP_COMMANDS = {
  'check.txt': 'cluster check',
  'members.json': 'member list --stale -o json',
  'events.jsonl': 'cluster events --stale -o json',
  'features.json': 'cluster features --stale -o json',
  'nodes.json': 'node status -o json',
};
/** This file grows with topics times broker groups, so it is printed in pieces. */
const STREAMED_FILE: keyof typeof CLUSTER_COMMANDS = 'topics.json';
const INCLUDED_MIB_MAX = 32;
/** A path in a plain tar header has at most 100 bytes. */
const NAME_PART_LENGTH_MAX = 25;

export async function collect(
  invocation: Invocation,
  runCli: RunCli,
  secrets: readonly string[],
): Promise<Collected> {
  const collected: Collected = { files: [], missing: [] };
  const orMissing =
    (name: string) =>
    (error: unknown): null => {
      if (!(error instanceof BrokerError || error instanceof NoNodesKnown)) throw error;
      collected.missing.push({ name, why: error.message });
      return null;
    };
  const status = await clusterStatus(invocation.client(), invocation.signal).catch(
    orMissing('cluster'),
  );
  if (status === null) return collected;
  await mapBounded(status.groups, GROUPS_AT_ONCE_MAX, ({ group, nodes }) => {
    if (nodes.length === 0)
      collected.missing.push({ name: safeName(group), why: NO_NODE_REGISTERED });
    return Promise.all(
      nodes.map(async (node) => {
        const folder = `${safeName(group)}/${safeName(node.nodeId)}`;
        const files = await nodeFiles(invocation, node).catch(orMissing(folder));
        for (const { name, text } of files ?? [])
          collected.files.push(
            redactedFile({ name: `${folder}/${safeName(name)}`, text }, secrets),
          );
      }),
    );
  });
  const run = async ([name, words, ...flags]: Command): Promise<void> => {
    const args = [...words.split(' '), ...flags];
    const contents = new CompressedText();
    let [text, errors] = ['', ''];
    const stdout = capture((piece) => {
      if (name === STREAMED_FILE) contents.add(redactJsonPiece(piece, secrets));
      else text += piece;
    });
    const stderr = capture((piece) => {
      errors += piece;
    });
    const exit = await runCli(args, { ...invocation.environment, stdout, stderr });
    if (text !== '') contents.add(redact(text, secrets));
    const hasOutput = exit === CLI_EXIT.ok || contents.sizeBytes > 0;
    if (hasOutput) collected.files.push({ name, contents });
    // The stream may have broken off.
    if (!hasOutput || (name === STREAMED_FILE && exit !== CLI_EXIT.ok))
      collected.missing.push({ name, why: errors.replace(/^[\s\S]*?error: /, '').trim() });
  };
  // One at a time: a long list keeps this process busy, and calls beside it would time out.
  for (const command of Object.entries(CLUSTER_COMMANDS)) await run(command);
  await mapBounded(brokerGroupCommands(status.groups), GROUPS_AT_ONCE_MAX, run);
  invocation.signal.throwIfAborted();
  for (const list of [collected.files, collected.missing])
    list.sort((a, b) => (a.name < b.name ? -1 : 1));
  return collected;
}

function brokerGroupCommands(groups: readonly GroupStatus[]): readonly Command[] {
  return groups
    .filter(({ nodes }) => nodes.length > 0)
    .flatMap(({ group }) =>
      Object.entries(BROKER_GROUP_COMMANDS).map(
        ([name, words]): Command => [
          `${safeName(group)}/${name}`,
          words,
          ...(groups.length > 1 ? [`--group=${group}`] : []),
        ],
      ),
    );
}

async function nodeFiles(
  invocation: Invocation,
  node: MemberStatus,
): Promise<readonly DiagnosticFile[]> {
  const { signal, timeoutMs } = invocation;
  if (node.report === null) throw new BrokerError('timeout', node.why);
  const request = { kind: 'diagnostics' } as const;
  const answer = await invocation.client().askNode(node, request, signal, timeoutMs);
  if (answer instanceof BrokerError) throw new BrokerError('timeout', answer.message);
  return answer.files;
}

/** Refuses files in which secrets cannot be recognized. @throws CliError, UserFileError */
export async function includedFile(
  { input }: CliEnvironment,
  path: string,
  name: string,
): Promise<DiagnosticFile> {
  const text = await readTextInput(input, path, INCLUDED_MIB_MAX * MIB);
  if (/^[^\s{[]\S*$/.test(text.trim()))
    throw usageError(`${path} holds a single word, as a key file does`, 'leave it out');
  return { name: `included/${safeName(name)}`, text };
}

/** Names come from other machines, and must not lead out of the folder when the archive is unpacked. */
function safeName(name: string): string {
  const safe = name.replace(/^\.|[^\w.-]/g, '_') || 'unknown';
  if (safe.length <= NAME_PART_LENGTH_MAX) return safe;
  const suffix = `-${crc32(name).toString(16)}`;
  return safe.slice(0, NAME_PART_LENGTH_MAX - suffix.length) + suffix;
}

export function redactedFile(
  { name, text }: DiagnosticFile,
  secrets: readonly string[],
): ArchivedFile {
  return { name, contents: new CompressedText().add(redact(text, secrets)) };
}

function capture(write: (text: string) => void): Output {
  return { isTty: false, columns: 120, write, drained: async () => {} };
}
