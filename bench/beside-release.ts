/**
 * `node dist/bench/beside-release.js`: what a message costs three brokers of this build and of the last release, with access control,
 * a quota and TLS. The official Java clients send to the two clusters in turn, and the medians of the rounds are printed.
 *
 * `--rounds 5`, `--seconds 2` of a round, `--warm-up-rounds 5` for each protocol and for receiving
 * `--only classic,grpc,receive`: some of the works below
 * `--builds FOLDER,FOLDER`: the `dist/src/bin` of the builds to compare; ratios are to the first
 * `--profile FOLDER`: CPU profiles of one more round, for profile-summary.js; a round under the profiler is not counted
 */
import { loadavg } from 'node:os';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { z } from 'zod';
import { RELEASES } from '../test/compat/releases.ts';
import { type Owner, owning } from '../test/interop/helpers/owner.ts';
import type { TestCluster } from '../test/interop/helpers/test-cluster.ts';
import { releasedProgram, THIS_BUILD } from '../test/upgrade/released-program.ts';
import { alternate } from './alternate.ts';
import { prepareProfiles, profiled } from './broker-profiles.ts';
import { medianBy } from './median.ts';
import { type JavaLoad, type Round, startJavaClient } from './peers/java-load.ts';
import { serversOf } from './peers/mq-raft.ts';
import { printRow } from './print-row.ts';
import { startSecuredCluster } from './secured-cluster.ts';

const RUN_TIMEOUT_MS = 3_600_000;
/** About what a cluster delivers on two cores. */
const RECEIVED_PER_SECOND = 2_500;
const WORKS = {
  classic: { client: 'RemotingClient', shape: 'plain' },
  'classic-chinese': { client: 'RemotingClient', shape: 'chinese' },
  'classic-ordered': { client: 'RemotingClient', shape: 'ordered' },
  'classic-batch': { client: 'RemotingClient', shape: 'batch' },
  grpc: { client: 'GrpcClient', shape: 'plain' },
  receive: { client: 'GrpcClient', shape: null },
  'grpc-chinese': { client: 'GrpcClient', shape: 'chinese' },
  'grpc-ordered': { client: 'GrpcClient', shape: 'ordered' },
} as const;
type Work = keyof typeof WORKS;

interface Target {
  readonly cluster: TestCluster;
  readonly load: JavaLoad;
}

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '2' },
    'warm-up-rounds': { type: 'string', default: '5' },
    only: { type: 'string', default: Object.keys(WORKS).join() },
    builds: { type: 'string' },
    profile: { type: 'string' },
  },
});
const positive = z.coerce.number().positive();
const [roundCount, seconds] = [positive.parse(values.rounds), positive.parse(values.seconds)];
const warmUpCount = positive.parse(values['warm-up-rounds']);
const works = z.array(z.enum(Object.keys(WORKS) as Work[])).parse(values.only.split(','));
const builds = values.builds?.split(',').map((folder) => resolve(folder)) ?? [
  releasedProgram(RELEASES.at(-1)).binFolder,
  THIS_BUILD,
];
if (values.profile !== undefined) prepareProfiles(values.profile);

await owning(async (owner) => {
  const starting = builds.map((binFolder) =>
    startSecuredCluster(owner, { isEnforced: true, hasTls: true, binFolder }),
  );
  const clusters = (await Promise.all(starting)).map(({ cluster }) => cluster);
  for (const [at, build] of builds.entries()) console.log(`build ${at + 1}: ${build}`);
  printRow('', ['msg/s', 'CPU us', 'leader us', '% of first', 'least %', 'most %', 'refused']);
  for (const client of ['RemotingClient', 'GrpcClient'] as const) {
    const own = works.filter((work) => WORKS[work].client === client);
    if (own.length > 0) await owning((java) => compareWorks(java, clusters, own), RUN_TIMEOUT_MS);
  }
}, RUN_TIMEOUT_MS);
console.log(`Node ${process.version}, load average ${loadavg()[0]?.toFixed(2)}`);

/** @param own not empty, all of one client */
async function compareWorks(owner: Owner, clusters: readonly TestCluster[], own: readonly Work[]) {
  const { client } = WORKS[own[0]!];
  const open = await startJavaClient(owner, client);
  const targets: Target[] = [];
  for (const cluster of clusters)
    targets.push({ cluster, load: await open(serversOf(cluster, client)) });
  const receivedCount = (warmUpCount + roundCount + 2) * seconds * RECEIVED_PER_SECOND;
  for (const [at, work] of own.entries()) {
    // The other shapes share most of their code with the work before them.
    const isCold = at === 0 || work === 'receive';
    for (const { load } of work === 'receive' ? targets : []) await load.ensureSent(receivedCount);
    await alternate(targets, isCold ? warmUpCount : 1, (target) => run(target, work));
    const rounds = await alternate(targets, roundCount, (target) => run(target, work));
    for (const [build, each] of rounds.entries())
      printMedians(`${work}, build ${build + 1}`, each, rounds[0]!);
    const last = targets.at(-1)!;
    if (values.profile !== undefined) await profiled(last.cluster, work, () => run(last, work));
  }
}

function run({ load }: Target, work: Work): Promise<Round> {
  const { shape } = WORKS[work];
  return shape === null
    ? load.receive(Math.ceil(seconds * RECEIVED_PER_SECOND))
    : load.send(shape, seconds);
}

function printMedians(name: string, rounds: readonly Round[], first: readonly Round[]): void {
  const median = (figureOf: (round: Round) => number) => figureOf(medianBy(rounds, figureOf));
  const percents = rounds.map(
    (round, at) => (100 * round.cpuMicrosPerMessage) / first[at]!.cpuMicrosPerMessage,
  );
  const figures = [
    median((round) => round.messagesPerSecond),
    median((round) => round.cpuMicrosPerMessage),
    median((round) => round.leaderMicrosPerMessage),
    medianBy(percents, Number),
    Math.min(...percents),
    Math.max(...percents),
    rounds.reduce((sum, { refused }) => sum + refused, 0),
  ];
  printRow(
    name,
    figures.map((figure) => figure.toFixed(0)),
  );
}
