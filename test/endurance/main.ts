/**
 * `npm run endurance -- --dir FOLDER`: runs one more piece on the cluster in the folder, and renews its report
 * (docs/testing/fault-suite.md). SIGINT or SIGTERM ends the faults early, and the piece is still checked.
 */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Command, InvalidArgumentError } from 'commander';
import { owning } from '../interop/helpers/owner.ts';
import { lookAtMachine } from '../jepsen-like/harness/machine.ts';
import { Piece } from './piece.ts';
import { RunRecord } from './record.ts';
import { pageOf, summaryOf } from './report.ts';
import { Site } from './site.ts';

/** For the start, a fault that is under way, the consumers and the checks. */
const SPARE_MINUTES = 30;

const command = new Command('npm run endurance --')
  .requiredOption('--dir <folder>', 'holds the cluster, its archive and the record')
  .option('--minutes <count>', 'of this piece; 0 only renews the report', amount, 60)
  .option('--rate <count>', 'sends a second', amount, 40)
  .option('--pause <seconds>', 'between faults', amount, 150)
  .option('--first-port <port>', 'of 40; the same for all pieces', amount, 19_100)
  .parse();
const options = command.opts<{
  dir: string;
  minutes: number;
  rate: number;
  pause: number;
  firstPort: number;
}>();
const folder = resolve(options.dir);
const record = new RunRecord(folder);
if (options.minutes > 0) await runPiece();
writeFileSync(join(folder, 'report.html'), pageOf(record));
console.log(`${summaryOf(record)}\n\n${join(folder, 'report.html')}`);
process.exitCode = record.all('anomaly').length > 0 ? 1 : 0;

async function runPiece(): Promise<void> {
  const { powerCut } = await lookAtMachine();
  if (powerCut !== null) command.error(`error: a power cut ${powerCut}`);
  const stopping = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => stopping.abort());
  const { minutes, rate: sendsPerSecond, pause: pauseSeconds } = options;
  const plan = { minutes, sendsPerSecond, pauseSeconds };
  const commit = execFileSync('git', ['describe', '--always', '--dirty'], { encoding: 'utf8' });
  await owning(
    async (owner) => {
      const site = await Site.open(owner, folder, options.firstPort);
      record.add({ kind: 'start', commit: commit.trim(), atMs: record.nowMs() });
      await new Piece(site, record, { ...plan, stopping: stopping.signal }).run();
    },
    (minutes + SPARE_MINUTES) * 60_000,
  );
}

function amount(text: string): number {
  if (text.trim() !== '' && Number.isFinite(Number(text)) && Number(text) >= 0) return Number(text);
  throw new InvalidArgumentError('Give a number from 0.');
}
