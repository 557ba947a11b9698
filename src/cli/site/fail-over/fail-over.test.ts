import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { type Layout, TwoSites } from '../../../../test/cli/two-sites.ts';
import { aRegistration } from '../../../../test/memory/registration.ts';
import { FatalError } from '../../../base/errors.ts';
import { NodeId } from '../../../base/units.ts';
import { BrokerCallFailure } from '../../../client/broker-call-client.ts';
import { Incarnations } from '../../../namesrv/incarnations.ts';
import { RouteTable } from '../../../namesrv/route-table.ts';
import { CLI_EXIT } from '../../invocation/exit-codes.ts';

const MAIN = ['n1', 'n2', 'n3'];
const STANDBY: Layout = { voters: ['east', 'east', 'east'], standbyCount: 3 };
const COMMAND = ['site', 'fail-over', '--to', 'west'];
const CONFIRMED = [...COMMAND, '--confirm', 'fenced'];

async function failOver(sites: TwoSites, ...more: readonly string[]) {
  const { exit, text, stdout } = await sites.run(...CONFIRMED, ...more, '-o', 'json');
  equal(exit, CLI_EXIT.ok, text);
  return JSON.parse(stdout).groups[0];
}

const termsOf = ({ group }: TwoSites) =>
  [...group.running.values()].map(({ replica }) => replica.term());

test('the standbys go on with what they have, and the command says what that is', async (t) => {
  const sites = await TwoSites.open(t, { ...STANDBY, policy: { standbyLagMaxMessages: 50 } });
  await sites.store(2);
  await sites.kill('s1', 's3');
  await sites.store(3);
  await sites.kill('s2');
  await sites.store(4);
  await sites.kill(...MAIN);
  await sites.start('s1', 's2', 's3');
  const { lastIndex } = sites.group.node(NodeId('s2')).replica.status();
  const done = await failOver(sites);
  deepEqual(
    [done.state, done.incarnation, done.leader, done.voters, done.loss.messagesMax],
    ['done', 4, 's2', ['s1', 's2', 's3'], 50],
  );
  deepEqual([done.kept.lastIndex, done.kept.messageCount], [lastIndex, 5]);
  const trail = sites.group.node(NodeId('s2')).replica.state.admin.eventsAfter(1, 10);
  deepEqual(
    trail.map(({ actor, action, phase }) => `${actor}: ${action}: ${phase}`),
    ['begun', 'done'].map((phase) => `alice@test: fail-over to west, incarnation 4: ${phase}`),
  );
  match(trail[0]!.details, /At most 50/);
  await sites.store(1);
  const again = await sites.run(...COMMAND);
  equal(again.exit, CLI_EXIT.ok);
  match(
    again.text,
    /Incarnation 4 serves.*stored 5 messages.*At most 50 .* unseen.*site reconcile/,
  );
  deepEqual(
    again.stdout.split('\n').filter(({ length }) => length > 80),
    [],
  );
});

test('nothing is changed by a dry run, without the typed word, or while the old site answers', async (t) => {
  const sites = await TwoSites.open(t, STANDBY);
  const ends = async (exit: number, shown: RegExp, ...words: readonly string[]) => {
    const end = await sites.run(...words);
    equal(end.exit, exit, end.text);
    match(end.text, shown);
    ok(termsOf(sites).every((term) => term < 100));
  };
  await ends(CLI_EXIT.refused, /still answers \(n1, n2, n3\).*switch-over/, ...CONFIRMED);
  sites.around = (_, nodeId, pass) =>
    MAIN.includes(nodeId) ? Promise.reject(new BrokerCallFailure('unreachable', 'cut')) : pass();
  await ends(CLI_EXIT.refused, /still answers \(n1, n2, n3\)/, ...CONFIRMED);
  await sites.kill('n1', 'n2');
  await ends(CLI_EXIT.refused, /still answers \(n3\)/, ...CONFIRMED);
  await sites.kill('n3');
  await ends(
    CLI_EXIT.ok,
    /s1, s2, s3 will vote; .* n1, n2, n3.*unknown.*dry run/,
    ...COMMAND,
    '--dry-run',
  );
  await ends(CLI_EXIT.usage, /--confirm 'fenced'/, ...COMMAND);
  await ends(CLI_EXIT.refused, /no member in north/, 'site', 'fail-over', '--to', 'north');
  sites.answers = ['yes'];
  await ends(CLI_EXIT.declined, /declined/, ...COMMAND);
  await sites.kill('s3');
  await ends(CLI_EXIT.refused, /--without s3/, ...CONFIRMED);
});

test('an old site that returns while the operator types is not failed over', async (t) => {
  const sites = await TwoSites.open(t, STANDBY);
  await sites.kill(...MAIN);
  const answers = ['fenced'];
  let starting: Promise<void> | null = null;
  sites.answers = answers;
  sites.around = async (_, __, pass) => {
    if (answers.length === 0) starting ??= sites.start('n1');
    await starting;
    return pass();
  };
  equal((await sites.run(...COMMAND)).exit, CLI_EXIT.refused);
  ok(termsOf(sites).every((term) => term < 100));
});

test('without one standby the bound does not hold, and that standby stops when it returns', async (t) => {
  const sites = await TwoSites.open(t, { ...STANDBY, policy: { standbyLagMaxMessages: 50 } });
  await sites.kill(...MAIN, 's3');
  const { voters, loss } = await failOver(sites, '--without', 's3');
  deepEqual([voters, loss.messagesMax], [['s1', 's2'], null]);
  await sites.start('s3');
  const { failures } = sites.group.node(NodeId('s3'));
  await sites.group.until('it stops', () => failures.length > 0);
  ok(failures[0] instanceof FatalError && failures[0].reason === 'superseded');
});

test('a minority goes on within the one region, once the lost voters are given up', async (t) => {
  const sites = await TwoSites.open(t, { voters: ['west', 'west', 'west'], standbyCount: 0 });
  await sites.store(2);
  await sites.kill('n1', 'n2');
  match((await sites.run(...CONFIRMED)).text, /--without n1,n2/);
  const { voters, kept } = await failOver(sites, '--without', 'n1,n2');
  deepEqual([voters, kept.messageCount], [['n3'], 2]);
  await sites.store(1);
});

test('old nodes that come back stop, with their logs as they were', async (t) => {
  const sites = await TwoSites.open(t, STANDBY);
  await sites.kill('s1', 's2', 's3');
  await sites.store(4);
  const lastOf = (id: string) => sites.group.node(NodeId(id)).log.durable.last;
  const before = MAIN.map(lastOf);
  await sites.kill(...MAIN);
  await sites.start('s1', 's2', 's3');
  await failOver(sites);
  await sites.start(...MAIN);
  const old = MAIN.map((id) => sites.group.node(NodeId(id)));
  await sites.group.until('all stop', () => old.every(({ failures }) => failures.length > 0));
  for (const { failures } of old) match(failures[0]!.message, /failed over without node n\d/);
  deepEqual(MAIN.map(lastOf), before);
  await sites.store(1);
});

for (const [voters, policy, messagesMax] of [
  [['east', 'east', 'west'], { commitsInTwo: 'region' }, 0],
  [['east', 'east', 'west'], undefined, null],
  [['east', 'east', 'west', 'west', 'north'], { commitsInTwo: 'region' }, null],
] as const) {
  const rule = policy === undefined ? 'no rule' : 'the rule of two regions';
  test(`voters in ${voters.join(', ')} with ${rule} go on in west`, async (t) => {
    const sites = await TwoSites.open(t, { voters, standbyCount: 0, ...(policy && { policy }) });
    await sites.store(3);
    const ids = voters.map((region, at) => ({ region, id: `n${at + 1}` }));
    await sites.kill(...ids.flatMap(({ id, region }) => (region === 'west' ? [] : id)));
    const done = await failOver(sites);
    const west = ids.flatMap(({ id, region }) => (region === 'west' ? id : []));
    deepEqual([done.voters, done.kept.messageCount, done.loss.messagesMax], [west, 3, messagesMax]);
    await sites.store(1);
  });
}

test('a region with a majority has nothing to fail over', async (t) => {
  const sites = await TwoSites.open(t, { voters: ['west', 'west', 'east'], standbyCount: 0 });
  await sites.kill('n3');
  equal((await failOver(sites)).state, 'none');
});

// Three fences, the force, and the first call to finish.
for (const stepCount of [0, 1, 2, 3, 4]) {
  for (const isDone of [false, true]) {
    const call = `call ${stepCount + 1} ${isDone ? 'loses its answer' : 'does not arrive'}`;
    test(`the command resumes when ${call} and all standbys restart`, async (t) => {
      const sites = await TwoSites.open(t, {
        voters: ['east'],
        standbyCount: 3,
        policy: { standbyLagMaxMessages: 50 },
      });
      await sites.kill('s1', 's2');
      await sites.store(3);
      await sites.kill('n1');
      await sites.start('s1', 's2');
      let count = 0;
      sites.around = async (request, _, pass) => {
        if (request.kind === 'failOverSurvey') return pass();
        const number = count++;
        if (number < stepCount) return pass();
        if (number === stepCount && isDone) await pass();
        throw new BrokerCallFailure('unreachable', 'cut');
      };
      equal((await sites.run(...CONFIRMED, '--wait', '1s')).exit, CLI_EXIT.pending);
      sites.around = (_, __, pass) => pass();
      await sites.kill('s1', 's2', 's3');
      await sites.start('s1', 's2', 's3');
      const done = await failOver(sites);
      deepEqual([done.voters, done.kept.messageCount], [['s1', 's2', 's3'], 3]);
      const { admin } = (await sites.group.leader()).replica.state;
      const [begun, ...later] = admin.eventsAfter(1, 10);
      deepEqual([done.loss.messagesMax, later.map(({ phase }) => phase)], [50, ['done']]);
      match(begun!.details, /At most 50/);
      await sites.store(1);
      deepEqual(
        [...sites.group.running.values()].flatMap(({ failures }) => failures),
        [],
      );
    });
  }
}

test('a heir that dies after the force is given up, and stops when it returns', async (t) => {
  const sites = await TwoSites.open(t, { voters: ['east'], standbyCount: 3 });
  await sites.kill('n1');
  sites.around = async (request, nodeId, pass) => {
    const reply = await pass();
    if (request.kind === 'failOverForce') await sites.kill(nodeId);
    return reply;
  };
  equal((await sites.run(...CONFIRMED, '--wait', '1s')).exit, CLI_EXIT.pending);
  sites.around = (_, __, pass) => pass();
  const { incarnation, voters } = await failOver(sites, '--without', 's1');
  deepEqual([incarnation, voters], [3, ['s2', 's3']]);
  await sites.start('s1');
  const { failures } = sites.group.node(NodeId('s1'));
  await sites.group.until('it stops', () => failures.length > 0);
  match(failures[0]!.message, /incarnation 3/);
});

test('two failovers that know nothing of each other take different numbers, and a name server stops the lower', async (t) => {
  const sites = await TwoSites.open(t, { voters: ['east'], standbyCount: 2 });
  await sites.kill('s2');
  // The two standbys now know different members, and `a0` sorts before both.
  const member = { nodeId: NodeId('a0'), raftAddress: 'a0:10912', storeUuid: null, priority: 0 };
  await sites.group.change({ kind: 'addLearner', member: { ...member, region: 'north' } });
  await sites.store(1);
  await sites.kill('n1', 's1');
  const registrations = [];
  for (const [alone, other] of [
    ['s1', 's2'],
    ['s2', 's1'],
  ] as const) {
    await sites.start(alone);
    await failOver(sites, '--without', other);
    const term = sites.group.node(NodeId(alone)).replica.term();
    registrations.push(aRegistration({ nodeId: NodeId(alone), term, claimsLeadership: true }));
    await sites.kill(alone);
  }
  const nameServer = new Incarnations(new RouteTable());
  const [lower, higher] = registrations;
  const verdicts = [lower!, higher!, lower!].map((each) => nameServer.admit(each));
  deepEqual(verdicts.at(-1), { kind: 'superseded', incarnation: 3 });
});
