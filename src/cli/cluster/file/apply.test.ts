/** `cluster apply` and `replace --in-place` as whole commands, against a scripted broker group. */
import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { aGroupRoute } from '../../../../test/cli/memory-cluster.ts';
import {
  answered,
  failed,
  MemoryTerminal,
  reportOf,
} from '../../../../test/cli/memory-environment.ts';
import {
  aChanged,
  aCheck,
  aHealth,
  aMembersReport,
  aPlan,
  aTicket,
} from '../../../../test/cli/memory-group.ts';
import { NodeId } from '../../../base/units.ts';
import { type AdminCall, type AdminResponse, isChange } from '../../../protocol/admin/admin.ts';
import type { BrokerResponse } from '../../../protocol/broker-api.ts';
import { SERVED_LEVEL_MIN } from '../../../protocol/level-of.ts';

const FILE = `cluster: dev
name-servers: [127.0.0.1]
broker-groups:
  broker-a:
    voters: { n1: 10.0.0.1, n2: 10.0.0.2, n3: 10.0.0.3 }
`;
const NEW_DISK = FILE.replace('n3', 'n4');
const IN_PLACE = ['remove n3', 'add n4 10.0.0.3:10912', 'promote n4'];

/** n3 is down. A node that is added is up at once. */
class Scene extends MemoryTerminal {
  members = [...aMembersReport().members];
  readonly removed: NodeId[] = [];
  readonly changes: string[] = [];
  isCaughtUp = true;
  featureLevel = aMembersReport().featureLevel;
  /** After each change, further changes time out for this long. */
  silenceMs = 0;
  #silentUntilMs = Number.NEGATIVE_INFINITY;

  constructor() {
    super(({ kind }) =>
      kind === 'topicList' ? answered({ kind: 'topicList', topics: [] }) : reportOf('n1'),
    );
    this.cluster.answerAdmin = (call) =>
      isChange(call.request) && this.clock.monotonicMs() < this.#silentUntilMs
        ? { kind: 'failure', code: 'timeout', message: 'no leader' }
        : { kind: 'answer', response: this.#answer(call) };
  }

  apply(text: string, ...flags: string[]): Promise<number> {
    this.files.set('/ops/cluster.yaml', text);
    return this.run('cluster', 'apply', '/ops/cluster.yaml', ...flags);
  }

  /** The name server gives no answer, as a secured one does without its authority. */
  hide(listening: readonly string[]): void {
    this.nameServers[0]!.isUp = false;
    this.openStream = (address) => {
      const stream = new PassThrough();
      if (!listening.includes(address))
        return stream.destroy(Object.assign(new Error(address), { code: 'ECONNREFUSED' }));
      queueMicrotask(() => stream.emit('connect'));
      return stream;
    };
  }

  #answer({ request, options }: AdminCall): AdminResponse {
    const { featureLevel, members, removed } = this;
    const voters = members.flatMap(({ nodeId, role }) => (role === 'voter' ? nodeId : []));
    if (request.kind === 'members')
      return {
        kind: 'members',
        report: aMembersReport({ members, voters, removed, featureLevel }),
      };
    if (request.kind === 'health') return { kind: 'health', health: aHealth(NodeId('n1')) };
    if (request.kind === 'catchup') {
      const state = this.isCaughtUp ? 'caughtUp' : 'copying';
      const sizes = { lagBytes: 0, logBytes: 1, bytesPerSecond: null, remainingMs: null };
      return { kind: 'catchup', report: { nodeId: request.nodeId, state, ...sizes } };
    }
    if (options.dryRun) return { kind: 'planned', plan: aPlan(), checks: [] };
    this.#silentUntilMs = this.clock.monotonicMs() + this.silenceMs;
    if (request.kind === 'add') {
      const { nodeId, raftAddress } = request;
      this.changes.push(`add ${nodeId} ${raftAddress}`);
      this.members = [...members, { ...members[0]!, nodeId, raftAddress, role: 'learner' }];
      return aChanged({ ticket: { ...aTicket, raftAddress } });
    }
    const nodeIds = 'nodeIds' in request ? request.nodeIds : [];
    this.changes.push(`${request.kind} ${nodeIds}`);
    if (request.kind === 'remove') removed.push(...nodeIds);
    this.members = members.flatMap((each) =>
      removed.includes(each.nodeId) ? [] : { ...each, role: 'voter' as const },
    );
    return aChanged();
  }
}

test('no cluster is created where a name server or a broker runs', async () => {
  for (const address of ['127.0.0.1:9876', '10.0.0.2:10912']) {
    const scene = new Scene();
    scene.hide([address]);
    // A clone of the folder may have this record without the secrets.
    scene.files.set('/ops/dev/founding.json', '{"groups":["broker-a"],"isNew":true}');
    equal(await scene.apply(FILE, '--no-wait'), 4);
    match(scene.stderr.text, new RegExp(`servers already run at ${address}\n.*--cluster-dir`));
    deepEqual([scene.stdout.text, scene.files.size], ['', 2]);
  }
});

test('a creation resumes beside its own servers, but not under a mistyped name', async () => {
  const scene = new Scene();
  scene.hide([]);
  equal(await scene.apply(FILE, '--no-wait'), 0);
  scene.hide(['127.0.0.1:9876']);
  equal(await scene.apply(FILE, '--no-wait'), 0);
  equal(await scene.apply(FILE.replace('dev', 'dve'), '--dry-run'), 4);
  match(scene.stderr.text, /they belong to context dev: correct the cluster name/);
});

test("a colleague who has the cluster's directory reaches the cluster with it", async () => {
  const [first, second] = [new Scene(), new Scene()];
  first.hide([]);
  await first.apply(FILE, '--no-wait');
  for (const [path, text] of first.files)
    if (/^\/ops\/dev\/(ca|access)/.test(path)) second.files.set(path, text);
  await second.apply(FILE);
  equal(second.tls?.caPath, '/ops/dev/ca/ca.crt');
  match(second.stdout.text, /1\. add the context dev\n/);
});

test('a dead voter is reported, with the repair', async () => {
  const scene = new Scene();
  equal(await scene.apply(FILE), 8);
  match(
    scene.stdout.text,
    /^degraded: .*\nwarning: voter n3 of broker-a at 10.0.0.3:10912 .*\n.*--prune/,
  );
});

test('a new id at the address of a dead voter replaces it, through timeouts', async () => {
  const scene = new Scene();
  scene.silenceMs = 12_000;
  equal(await scene.apply(NEW_DISK, '--prune', '--yes', '--timeout', '5s'), 0, scene.stderr.text);
  deepEqual(scene.changes, IN_PLACE);
  match(scene.stderr.text, /waiting for a retry/);
  doesNotMatch(scene.stderr.text, /error/);
});

test('machine replace gives a new disk its node, in the cluster and in the file', async () => {
  const scene = new Scene();
  const replace = (text: string, ...words: string[]) => {
    scene.files.set('/ops/cluster.yaml', text);
    return scene.run('machine', 'replace', ...words, '--file', '/ops/cluster.yaml');
  };
  const fileNow = () => scene.files.get('/ops/cluster.yaml');
  equal(await replace(FILE, '10.0.0.3', '10.0.0.4', '--dry-run'), 0, scene.stderr.text);
  match(scene.stdout.text, /member add n4 --addr 10.0.0.4:10912.*\n.*member replace n3 n4/);
  for (const [exit, text, ...words] of [
    [2, FILE, '10.0.0.3'],
    [2, FILE, '10.0.0.3:10912', '--yes'],
    [2, FILE, '10.0.0.3', '10.0.0.2', '--yes'],
    [3, FILE, '10.0.0.9', '--yes'],
    [4, FILE, '10.0.0.2', '--yes'],
    [4, FILE.replace('n2: 10.0.0.2, ', ''), '10.0.0.3', '--yes'],
  ] as const) {
    deepEqual([await replace(text, ...words), fileNow(), scene.changes], [exit, text, []]);
  }
  equal(await replace(FILE, '10.0.0.3', '--yes', '-o', 'json'), 0, scene.stderr.text);
  equal(JSON.parse(scene.stdout.text.trim().split('\n').at(-1) ?? '').state, 'done');
  deepEqual([fileNow(), scene.changes], [NEW_DISK, IN_PLACE]);
});

test('a refusal after the first change says what has been changed', async () => {
  const path = '/ops/cluster.yaml';
  const checks = [aCheck({ verdict: 'failed' })];
  for (const [text, words, done] of [
    [FILE, `machine replace 10.0.0.3 --file ${path}`, /cluster.yaml has the new nodes.*remove n3/s],
    [NEW_DISK, `cluster apply ${path} --prune`, /member remove n3/],
    [FILE, 'replace n3 n4 --in-place --broker-group broker-a', /n3 is removed/],
  ] as const) {
    const scene = new Scene();
    const { answerAdmin } = scene.cluster;
    scene.cluster.answerAdmin = (call, address) =>
      call.request.kind === 'add' && scene.changes.length > 0
        ? { kind: 'answer', response: { kind: 'refused', plan: aPlan(), checks } }
        : answerAdmin(call, address);
    scene.files.set(path, text);
    equal(await scene.run(...words.split(' '), '--yes'), 1, scene.stderr.text);
    doesNotMatch(scene.stdout.text + scene.stderr.text, /nothing was changed/i);
    match(/done before.*/s.exec(scene.stderr.text)?.[0] ?? '', done);
  }
});

test('apply does not wait for a cluster that refuses its credentials', async () => {
  const scene = new Scene();
  const { answerAdmin } = scene.cluster;
  scene.cluster.answerAdmin = (call, address) =>
    scene.changes.length > 0
      ? { kind: 'failure', code: 'forbidden', message: 'The token has expired.' }
      : answerAdmin(call, address);
  equal(await scene.apply(NEW_DISK, '--prune', '--yes', '--wait', '30s'), 1, scene.stderr.text);
  match(scene.stderr.text, /error: .*token has expired/s);
});

test('machine replace neither waits for a retirement that is under way, nor begins one', async () => {
  for (const isLeaving of [true, false]) {
    const scene = new Scene();
    const routes = [aGroupRoute(['n1']), aGroupRoute(['b1'], { group: 'broker-b' })];
    scene.nameServers[0]!.routesNow = routes;
    const brokerGroups = [{ brokerGroup: 'broker-b', isLeaving }];
    const state = { kind: 'catalogueState', phase: 'home', brokerGroups };
    const { answer, answerAdmin } = scene.cluster;
    // No count derives its nodes.
    const leaving = new Scene();
    leaving.members = leaving.members.map((member, at) => {
      return { ...member, nodeId: NodeId(`b${at + 1}`), raftAddress: `10.0.0.${at + 1}:10922` };
    });
    scene.cluster.answerAdmin = (call, address) =>
      (/^b1:|:10922$/.test(address) ? leaving.cluster.answerAdmin : answerAdmin)(call, address);
    scene.featureLevel = SERVED_LEVEL_MIN;
    leaving.featureLevel = SERVED_LEVEL_MIN;
    scene.cluster.answer = (request, address) => {
      if (request.kind === 'settingList') return answered({ kind: 'settings', settings: [] });
      const isState = request.kind === 'catalogueState';
      return isState ? answered(state as unknown as BrokerResponse) : answer(request, address);
    };
    scene.files.set('cluster.yaml', FILE);
    equal(
      await scene.run('machine', 'replace', '10.0.0.3', '--yes'),
      isLeaving ? 0 : 4,
      scene.stderr.text,
    );
    deepEqual(scene.changes, isLeaving ? IN_PLACE : []);
    deepEqual(
      leaving.changes,
      isLeaving ? ['remove b3', 'add b4 10.0.0.3:10922', 'promote b4'] : [],
    );
    equal(scene.files.get('cluster.yaml'), isLeaving ? NEW_DISK : FILE);
  }
});

test('a wait for new brokers names those that do not run', async () => {
  const scene = new Scene();
  scene.hide([]);
  await scene.apply(FILE, '--no-wait');
  scene.hide(['10.0.0.1:10912', '10.0.0.2:10912']);
  equal(await scene.apply(FILE, '--wait', '3s'), 7);
  for (const { text } of [scene.stderr, scene.stdout])
    match(text, /waiting for .*; n3 to start \(nothing answers at 10.0.0.3:10912.*journalctl/);
});

test('replace --in-place resumes, and repeats no step', async () => {
  const scene = new Scene();
  const replace = (...flags: string[]) =>
    scene.run('replace', 'n3', 'n4', '--in-place', '--yes', '--broker-group', 'broker-a', ...flags);
  scene.isCaughtUp = false;
  deepEqual([await replace('--dry-run'), scene.changes], [0, []]);
  equal(await replace('--wait', '3s'), 7);
  scene.isCaughtUp = true;
  deepEqual([await replace(), scene.changes], [0, IN_PLACE]);
});

test('nothing is removed for a running node, a used id, or without --prune', async () => {
  const scene = new Scene();
  equal(await scene.apply(NEW_DISK, '--yes'), 4);
  equal(await scene.apply(FILE.replace('n2', 'n4'), '--prune', '--yes'), 4);
  equal(await scene.run('replace', 'n2', 'n4', '--in-place', '--yes'), 4);
  equal(await scene.run('replace', 'n3', 'n1', '--in-place', '--yes'), 4);
  deepEqual(scene.changes, []);
});

test('an archive that nothing writes is refused', async () => {
  const scene = new Scene();
  equal(await scene.apply(`${FILE}settings:\n  archive: /srv/archive\n`), 4);
  match(scene.stderr.text, /line 7: no archiver writes this archive/);
});

for (const [flags, exit] of [
  [['--no-wait'], 0],
  [['--wait', '50s'], 7],
] as const) {
  test(`a retirement keeps to ${flags.join(' ')}, also while its progress is unknown`, async () => {
    const scene = new Scene();
    scene.nameServers[0]!.routesNow = [
      aGroupRoute(['n1']),
      aGroupRoute(['b1'], { group: 'broker-b' }),
    ];
    const plan = {
      kind: 'movePlanned',
      state: 'underWay',
      moves: [],
      loads: [],
      waits: [],
    } as unknown as BrokerResponse;
    const { answer } = scene.cluster;
    scene.cluster.answer = (request, address) => {
      if (request.kind === 'moveProgress') return failed('timeout', 'no leader');
      return request.kind === 'movePlan' ? answered(plan) : answer(request, address);
    };
    equal(
      await scene.apply(FILE, '--prune', '--yes', '--timeout', '500ms', ...flags),
      exit,
      scene.stderr.text,
    );
    match(scene.stdout.text, /under way: waiting for /);
  });
}
