/** `mq-raft prove` against a local cluster: its faults, its refusals, and what it leaves behind. */
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import {
  aBasePort,
  aWorkingDirectory,
  CommandProcess,
  DevProcess,
  mqRaft,
} from '../helpers/dev-process.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';
import { commandsFor, resultOf, startProve } from './scene.ts';

const SLOW = ['--rate', '150'];

async function aDev(owner: Owner, ...args: readonly string[]) {
  const cwd = aWorkingDirectory(owner);
  const dev = await DevProcess.start(owner, cwd, '--base-port', String(await aBasePort()), ...args);
  return { cwd, dev };
}

async function nothingIsLeft(owner: Owner, cwd: string, ...target: readonly string[]) {
  for (const noun of ['topic', 'group']) {
    const { code, stdout } = await mqRaft(owner, cwd, noun, 'list', ...target);
    equal(code, 0);
    doesNotMatch(stdout, /prove/);
  }
}

test('without options, it passes a local cluster through four faults, and cleans up', () =>
  owning(async (owner) => {
    const { cwd } = await aDev(owner);
    const { code, json, said } = await resultOf(startProve(owner, cwd, []));
    equal(code, 0, said);
    deepEqual(
      json.faults.map(({ name }) => name),
      ['transfer', 'kill', 'pause', 'kill-follower'],
    );
    ok(json.messages.aborted > 0);
    match(readFileSync(join(cwd, 'mq-raft-prove.html'), 'utf8'), /<h1>passed<\/h1>/);
    await nothingIsLeft(owner, cwd);
  }, LONG_BODY_TIMEOUT_MS));

test('two processes load two broker groups, and --watch measures a fault of the user', () =>
  owning(async (owner) => {
    const { cwd, dev } = await aDev(owner, '--groups', '2', '--restart-nodes');
    const prove = startProve(owner, cwd, [...SLOW, '--processes', '2', '--watch']);
    await prove.written('stderr', /your turn/);
    process.kill(dev.leader.pid, 'SIGKILL');
    const { code, json, said } = await resultOf(prove);
    equal(code, 0, said);
    equal(json.processCount, 2);
    ok(json.faults[0]?.targets.includes(dev.leader.id), said);
  }));

test('after Ctrl-C or a crash, the node comes back, and the topics go by the next run', () =>
  owning(async (owner) => {
    const { cwd, dev } = await aDev(owner);
    const args = [...SLOW, '--faults', 'kill', '--hold', '10m', '--allow', 'degraded'];
    const crashing = startProve(owner, cwd, args);
    await dev.command.written('stderr', /prove kills/);
    const second = await startProve(owner, cwd, args).end();
    deepEqual([second.code, /testing this cluster already/.test(second.stderr)], [4, true]);
    crashing.kill('SIGKILL');
    await dev.command.written('stderr', /runs again/);
    match(readFileSync(join(cwd, 'mq-raft-prove.html'), 'utf8'), /No verdict/);

    const interrupted = startProve(owner, cwd, args);
    await dev.command.written('stderr', /(prove kills.*){2}/s);
    interrupted.kill('SIGINT');
    const { code, json, said } = await resultOf(interrupted);
    deepEqual([code, json.verdict, json.findings.lost], [130, 'inconclusive', null], said);
    match(said, /an earlier run did not finish/);
    await dev.command.written('stderr', /(runs again.*){2}/s);
    await nothingIsLeft(owner, cwd);
  }));

test('it refuses other traffic, a degraded cluster, and a fault that takes the quorum', () =>
  owning(async (owner) => {
    const { cwd, dev } = await aDev(owner);
    const refusalOf = async (...args: readonly string[]) => {
      const { code, stderr } = await startProve(owner, cwd, args).end();
      equal(code, 4, stderr);
      return stderr;
    };
    const bench = new CommandProcess(
      owner,
      cwd,
      'bench produce --rate 50 --duration 5m'.split(' '),
    );
    await bench.written('stderr', /[1-9]\d* sent/);
    match(await refusalOf(), /other traffic, in mq-raft-bench/);
    bench.kill('SIGINT');
    await bench.end();
    process.kill(dev.line.nodes.find(({ role }) => role === 'follower')!.pid, 'SIGKILL');
    await dev.command.written('stderr', /exited/);
    match(await refusalOf(), /degraded: n\d \(unreachable\)/);
    match(await refusalOf('--allow', 'degraded'), /kill would stop broker-a/);
    await nothingIsLeft(owner, cwd);
  }));

test('the next run restores what a crash left broken; a command that breaks nothing is inconclusive', () =>
  owning(async (owner) => {
    const cwd = aWorkingDirectory(owner);
    const cluster = await TestCluster.start();
    owner.after(() => cluster.close());
    let crashing: CommandProcess | null = null;
    const commands = await commandsFor(owner, cwd, {
      kill: async (node) => {
        if (!crashing?.isRunning) return;
        await cluster.kill(node);
        crashing.kill('SIGKILL');
      },
      restore: async (node) => cluster.isRunning(node) || cluster.startNode(node),
    });
    const target = ['--namesrv', cluster.nameServer];
    const args = [...commands, ...target, ...SLOW, '--faults', 'kill', '--allow', 'degraded'];
    crashing = startProve(owner, cwd, args);
    equal((await crashing.end()).code, null, crashing.stderr);
    const { code, json, said } = await resultOf(startProve(owner, cwd, args));
    ok(cluster.nodes.every(({ nodeId }) => cluster.isRunning(nodeId)));
    equal(code, 12, said);
    match(json.reasons.join(), /did not happen: n\d did not restart/);
    await nothingIsLeft(owner, cwd, ...target);
  }));
