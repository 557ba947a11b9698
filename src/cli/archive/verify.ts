/** `mq-raft archive verify`. */

import * as z from 'zod';
import { clusterNameOf } from '../../base/cluster-name.ts';
import { sizeText } from '../../base/size-text.ts';
import { NO_ARCHIVE } from '../../protocol/archive-url.ts';
import type { Archive } from '../../store/archive/archive.ts';
import { isoOf } from '../../store/archive/read/moment.ts';
import { Verification } from '../../store/archive/read/verify.ts';
import { usageError } from '../invocation/cli-error.ts';
import { parsedJson } from '../invocation/dev-record.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import { jsonLine } from '../output/json.ts';
import { cell, leftColumns, plural, printable, tableLines } from '../output/text.ts';
import { type KeyOptions, openArchive } from './access.ts';

export interface VerifyOptions extends KeyOptions {
  readonly since?: string;
  readonly cluster?: true;
}

const reportForm = z.object({
  kind: z.literal('archiveVerified'),
  publicKey: z.string(),
  ends: z.array(z.string().regex(/^(?!.*\.\.)[\w./-]+$/)),
});

export async function verifyArchive(
  invocation: Invocation,
  url: string,
  options: VerifyOptions,
): Promise<CliExit> {
  const { environment, note, output, print, signal } = invocation;
  const archive = await openArchive(invocation, url, options);
  const hasKey = options.keyFile !== undefined;
  if (hasKey) await archive.dataKeys();
  const earlier =
    options.since === undefined ? [] : endsOfReport(invocation, archive, options.since);
  const expected = [
    ...earlier,
    ...(options.cluster ? await recordedEnds(invocation, archive) : []),
  ];
  let readBytes = 0;
  const onBytes = (sizeBytes: number): void => {
    readBytes += sizeBytes;
  };
  const progress = new Progress(
    environment.stderr,
    environment.clock,
    () => `verifying: ${sizeText(readBytes)}`,
  );
  const found = await Verification.of(archive, { expected, hasKey, signal, onBytes }).finally(() =>
    progress.stop(),
  );
  print(
    output === 'json'
      ? reportJson(archive, url, found, earlier)
      : reportText(invocation, url, found),
  );
  if (options.publicKey === undefined && options.since === undefined)
    note('Without --public-key this detects damage, but not a forged archive.');
  if (found.unprovenCount > 0) note(unprovenText(found.unprovenCount));
  if (options.since === undefined && !options.cluster)
    note('Truncation is detected only with --cluster or --since.');
  return found.problemCount > 0 ? CLI_EXIT.unhealthy : CLI_EXIT.ok;
}

function unprovenText(count: number): string {
  return `Version 0.4.0 did not name the archive in ${plural(count, 'record')}. Such a record could be from another archive with the same signing key.`;
}

function endsOfReport(
  { environment }: Invocation,
  { head }: Archive,
  path: string,
): readonly string[] {
  const { data } = reportForm.safeParse(parsedJson(environment.files.read(path) ?? ''));
  if (data === undefined)
    throw usageError(
      `${printable(path)} is not a report`,
      'give the output of archive verify -o json',
    );
  if (data.publicKey === head.publicKey) return data.ends;
  throw usageError(
    `${printable(path)} describes an archive with a different signing key`,
    'if the report is from this archive, the archive is forged',
  );
}

/** The archive may be a copy of the cluster's, at another URL. */
async function recordedEnds(
  { client, signal }: Invocation,
  { head }: Archive,
): Promise<readonly string[]> {
  const ends: string[] = [];
  for (const name of await client().directory.names()) {
    const ask = (url: string) =>
      client().askGroup(
        name,
        { kind: 'archiveReport', url, archiver: '', end: null, knownManifest: '' },
        { signal },
      );
    const { clusterId, requiredUrl } = await ask('');
    if (clusterNameOf(clusterId) !== head.cluster)
      throw usageError(`This is the archive of cluster ${head.cluster}, not of ${clusterId}`);
    if (requiredUrl === NO_ARCHIVE)
      throw usageError(
        'The cluster records nothing without the setting archive',
        'give an earlier report with --since',
      );
    const { recordedManifest } = await ask(requiredUrl);
    if (recordedManifest !== '') ends.push(recordedManifest);
  }
  return ends;
}

function reportJson(
  { head }: Archive,
  url: string,
  found: Verification,
  earlier: readonly string[],
): string {
  const {
    dayCount,
    lastDayName,
    objectCount,
    problemCount,
    problems,
    sizeBytes,
    streams,
    unnamed,
  } = found;
  const ends = [
    ...streams.map(({ last }) => last.name),
    ...(lastDayName === null ? [] : [lastDayName]),
  ];
  return jsonLine({
    kind: 'archiveVerified',
    url,
    cluster: head.cluster,
    publicKey: head.publicKey,
    isEncrypted: head.isEncrypted,
    isIntact: problemCount === 0,
    problemCount,
    problems: [...problems],
    unnamed,
    unprovenCount: found.unprovenCount,
    objectCount,
    sizeBytes: String(sizeBytes),
    dayCount,
    brokerGroups: streams.map(({ last, runs }) => ({
      brokerGroup: last.groupId,
      clusterId: last.clusterId,
      lastIndex: String(last.to.index),
      restorable: runs.map(({ fromMs, untilMs }) => ({
        from: isoOf(fromMs),
        until: isoOf(untilMs),
      })),
    })),
    // A report of damage must not make the next one forget what was cut off.
    ends: problemCount === 0 ? ends : [...new Set([...ends, ...earlier])],
  });
}

function reportText({ paint }: Invocation, url: string, found: Verification): string {
  const { dayCount, objectCount, problemCount, problems, sizeBytes, streams, unnamed } = found;
  const rows = streams.flatMap(({ last, runs }) =>
    (runs.length === 0 ? [null] : runs).map((run) => [
      cell(last.groupId),
      cell(last.clusterId),
      cell(run ? isoOf(run.fromMs) : '-'),
      cell(run ? isoOf(run.untilMs) : '-'),
    ]),
  );
  const lines = [
    ...tableLines(
      leftColumns('broker group', 'cluster id', 'restorable from', 'until'),
      rows,
      paint,
    ),
    '',
    ...[...problems].map((problem) => paint(printable(problem), 'bad')),
    ...unnamed.map(
      (name) => `${printable(name)} is not in any manifest, probably after an interrupted write`,
    ),
    problemCount > 0
      ? `${paint('damaged', 'bad')}: ${printable(url)} has ${plural(problemCount, 'problem')}`
      : `${paint('intact', 'good')}: ${sizeText(sizeBytes)} in ${plural(objectCount, 'object')}, and ${plural(dayCount, 'closed day')}`,
  ];
  return `${lines.join('\n')}\n`;
}
