/** `mq-raft archive prune` and `rotate-key`. */
import { ambiguityOf, parseDuration } from '../../base/quantities.ts';
import { ArchiveRefusal } from '../../store/archive/format/seal.ts';
import { extentOf, isoOf } from '../../store/archive/read/moment.ts';
import { planPrune, prune } from '../../store/archive/write/prune.ts';
import { usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { typedConfirmation } from '../invocation/typed-confirmation.ts';
import { jsonLine } from '../output/json.ts';
import { plural, printable } from '../output/text.ts';
import { type KeyOptions, masterKeyIn, openWriter } from './access.ts';

export interface PruneOptions extends KeyOptions {
  readonly keep: string;
  readonly dryRun?: true;
  readonly yes?: true;
}

/** Years are calendar years. */
export function keptFromMsOf(keep: string, nowMs: number): number {
  const years = /^(\d{1,3})\s*(y|yrs?|years?|年)$/i.exec(keep.normalize('NFKC').trim())?.[1];
  const date = new Date(nowMs);
  if (years !== undefined && Number(years) > 0) {
    // 29 February would become 1 March, a day too late.
    if (date.getUTCMonth() === 1 && date.getUTCDate() === 29) date.setUTCDate(28);
    return Math.max(0, date.setUTCFullYear(date.getUTCFullYear() - Number(years)));
  }
  const keptMs = parseDuration(keep, Number.NaN);
  if (keptMs !== null && keptMs > 0) return Math.max(0, Math.floor(nowMs) - keptMs);
  throw usageError(
    `--keep '${keep}' is not a duration`,
    ambiguityOf(keep, 'duration') ?? 'for example 7y or 90d',
  );
}

export async function pruneArchive(
  invocation: Invocation,
  url: string,
  options: PruneOptions,
): Promise<CliExit> {
  const { environment, output, print, signal } = invocation;
  const wantedMs = keptFromMsOf(options.keep, environment.clock.wallMs());
  const writer = await openWriter(invocation, url, options);
  const { archive } = writer;
  const extent = await extentOf(archive);
  const keptFromMs = Math.min(wantedMs, extent.untilMs);
  const plan = await planPrune(archive, extent, keptFromMs);
  const { dayCount, streams } = plan;
  const isEmpty = streams.length === 0 && dayCount === 0;
  const text = [
    `Every moment from ${isoOf(keptFromMs)} on stays restorable.`,
    ...streams.map(
      ({ firstMs, manifestCount, stream }) =>
        `  ${stream}: removes ${plural(manifestCount, 'manifest')} and their objects, ${firstMs === null ? 'which is all' : `up to ${isoOf(firstMs)}`}`,
    ),
    ...(dayCount > 0 ? [`  removes ${plural(dayCount, 'closed day')}`] : []),
  ].join('\n');
  const isDryRun = options.dryRun === true;
  if (!isDryRun && !isEmpty) {
    const details = () => `${text}\n`;
    const asking = { environment, context: null, where: url };
    await typedConfirmation(asking, {
      what: 'archive prune',
      word: archive.head.cluster,
      isAgreed: options.yes === true,
      details,
    });
    await prune(writer, plan, signal);
  }
  const rows = streams.map(({ firstMs, ...rest }) => ({
    ...rest,
    until: firstMs === null ? null : isoOf(firstMs),
  }));
  if (output === 'json')
    print(
      jsonLine({
        kind: 'archivePruned',
        keptFrom: isoOf(keptFromMs),
        streams: rows,
        dayCount,
        isDryRun,
      }),
    );
  else
    print(`${text}\n${isEmpty ? 'nothing to do' : isDryRun ? 'Nothing was removed.' : 'done'}\n`);
  return CLI_EXIT.ok;
}

export async function rotateKey(
  invocation: Invocation,
  url: string,
  options: KeyOptions & { readonly newKeyFile: string },
): Promise<CliExit> {
  const { note, output, print } = invocation;
  const masterKey = masterKeyIn(invocation, options.newKeyFile);
  const writer = await openWriter(invocation, url, options);
  if (masterKey === null || !writer.archive.head.isEncrypted)
    throw new ArchiveRefusal('it is not encrypted');
  const oldVersions = await writer.rotate(masterKey);
  const what =
    oldVersions.length === 0
      ? 'only the new key file opens the archive'
      : 'the new key file opens the archive';
  print(
    output === 'json'
      ? jsonLine({ kind: 'archiveKeyRotated', url, oldVersions })
      : `done: ${what}. Restart the archiver with it.\n`,
  );
  for (const why of oldVersions)
    note(`The bucket may keep a record that an old key file opens: ${printable(why)}`);
  return CLI_EXIT.ok;
}
