import { deepEqual, doesNotMatch, equal, match, ok, throws } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { MemoryTerminal, reportOf } from '../../../test/cli/memory-environment.ts';
import { type LoadClient, Loader } from '../../client/load/loader.ts';
import type { NewMessage, ReceiveOptions } from '../../client/messaging/messages.ts';
import { MessagingError } from '../../client/messaging/messaging-error.ts';
import type { CliEnvironment } from '../invocation/environment.ts';
import { runCli } from '../main.ts';
import { commandsFor, readCommandsFile } from './faults/commands-file.ts';

type LoadMessage = NewMessage & { readonly queueOffset: number };

const COMMANDS = 'machines: [a, b, c]\nkill: off {host}\nrestore: on {host} {fault}\n';
const SERVER = '--server mq:8081 --topics t --commands m.yaml --yes -o json';

/** Another server, in memory and on the terminal's clock. */
class Scene extends MemoryTerminal {
  readonly commands: string[] = [];
  isDown = false;
  obeys = true;
  /** Runs when the server is killed. */
  onKill = (): void => {};
  readsAfterKill = true;
  /** Sends beyond this many in 100 ms are slow, and beyond three times as many refused. */
  capacity = Infinity;
  busyShare = 0;
  stored: LoadMessage[] = [];
  readonly #recent: number[] = [];

  constructor() {
    super((_, address) => reportOf(address));
    this.files.set('m.yaml', COMMANDS);
    this.onCommand = (words) => {
      this.commands.push(words.join(' '));
      this.isDown = this.obeys && words[0] === 'off';
      if (this.isDown) this.onKill();
      return null;
    };
  }

  async prove(words: string) {
    let code: number | null = null;
    const running = runCli(['prove', ...words.split(' ')], this.environment()).finally(() => {
      code = -1;
    });
    while (code === null) await this.clock.advanceSettling(50);
    const { text } = this.stdout;
    return { code: await running, json: text.startsWith('{') ? JSON.parse(text) : null };
  }

  override environment(): CliEnvironment {
    const environment = super.environment();
    const { clock, processes } = environment;
    const world = { clock, client: this.#client(), busyShare: () => this.busyShare };
    const startLoader: typeof processes.startLoader = (plan) => {
      const loader = new Loader(plan, world);
      return { ask: async (order) => loader.ask(order), close: async () => loader.close() };
    };
    return { ...environment, processes: { ...processes, startLoader } };
  }

  #client(): LoadClient {
    const { clock } = this;
    let queueOffset = 0;
    const requireUp = (isUp: boolean): void => {
      if (!isUp) throw new MessagingError(null, 'down');
    };
    const send = async (message: NewMessage, work = async () => true) => {
      requireUp(!this.isDown);
      this.#recent.push(clock.monotonicMs());
      while (this.#recent[0]! < clock.monotonicMs() - 100) this.#recent.shift();
      requireUp(this.#recent.length <= 3 * this.capacity);
      if (this.#recent.length > this.capacity)
        await new Promise<void>((resolve) => clock.setTimer(500, resolve));
      if (await work()) this.stored.push({ ...message, queueOffset: queueOffset++ });
    };
    const client = {
      send: (message: NewMessage) => send(message),
      transaction: send,
      answerTransactions: () => {},
      receive: async ({ topic }: ReceiveOptions) => {
        requireUp(!this.isDown && (this.readsAfterKill || !this.commands.includes('off a')));
        const isDue = (it: LoadMessage) =>
          it.topic === topic && (it.deliverAt?.getTime() ?? 0) <= clock.wallMs();
        const due = this.stored.filter(isDue);
        this.stored = this.stored.filter((it) => !isDue(it));
        return due.map((it) => ({ ...it, queueId: 0, attempt: 1, ack: async () => {} }));
      },
      close: async () => {},
    };
    return client as unknown as LoadClient;
  }
}

test('an honest server passes, and the machine is restored', async () => {
  const scene = new Scene();
  const { code, json } = await scene.prove(`${SERVER} --rate 300`);
  deepEqual([code, json.verdict], [0, 'passed'], scene.stdout.text);
  deepEqual(scene.commands, ['on a kill', 'off a', 'on a kill']);
  ok(json.faults[0].gapMs >= 3_000);
  const report = scene.files.get('mq-raft-prove.html') ?? '';
  match(report, /<h1>passed<\/h1>.*Throughput.*kill a/s);
  doesNotMatch(report, /src=|href=|url\(|NaN|undefined/);
});

test('a server that forgets what it acknowledged fails, with the exact count', async () => {
  const scene = new Scene();
  scene.onKill = () => void scene.stored.splice(0, 3);
  const { code, json } = await scene.prove(`${SERVER} --rate 300`);
  deepEqual([code, json.reasons], [8, ['3 messages were lost']]);
});

for (const [what, rate, change, want] of [
  ['a short run', 20, {}, /too short/],
  ['a fault that did not happen', 300, { obeys: false }, /did not happen: no send was disturbed/],
  ['a server that cannot be read', 300, { readsAfterKill: false }, /could not read to the end/],
  ['a server that is down', 300, { isDown: true }, /cannot read t-plain: down/],
] as const) {
  test(`${what} is inconclusive`, async () => {
    const scene = new Scene();
    Object.assign(scene, change);
    const { code, json } = await scene.prove(`${SERVER} --rate ${rate} --patience 5s`);
    deepEqual([code, json.verdict], [12, 'inconclusive']);
    match(json.reasons.join(), want);
  });
}

test('nothing is killed if the restore command cannot run', async () => {
  const scene = new Scene();
  const { onCommand } = scene;
  scene.onCommand = (words) => (words[0] === 'on' ? 'spawn on ENOENT' : onCommand(words));
  const { code, json } = await scene.prove(`${SERVER} --rate 100 --patience 5s`);
  deepEqual([code, scene.commands], [12, []]);
  match(json.reasons.join(), /`on a kill` failed: spawn on ENOENT/);
  doesNotMatch(scene.stderr.text, /not restored/);
});

test('a wait for health says what is wrong', async () => {
  const scene = new Scene();
  scene.onCommand = (words) => {
    scene.isDown ||= words[0] === 'off';
    return null;
  };
  await scene.prove(`${SERVER} --rate 100 --patience 30s`);
  match(scene.stderr.text, /waiting for health: sends fail.*down/);
});

test('Ctrl-C during a fault restores the machine', async () => {
  const scene = new Scene();
  scene.onKill = () => scene.interruptNow();
  const { code, json } = await scene.prove(`${SERVER} --rate 100`);
  deepEqual(
    [code, json.verdict, scene.commands],
    [130, 'inconclusive', ['on a kill', 'off a', 'on a kill']],
  );
});

test('the search finds the capacity, holds half of it, and says if the client was the limit', async () => {
  for (const busyShare of [0.2, 1]) {
    const scene = Object.assign(new Scene(), { capacity: 60, busyShare });
    scene.onKill = () => scene.interruptNow();
    const { json } = await scene.prove(SERVER);
    ok(json.highestRate >= 400 && json.highestRate <= 600, String(json.highestRate));
    deepEqual([json.rate, json.isClientLimit], [json.highestRate / 2, busyShare === 1]);
  }
});

test('an overload shows the goodput at each offered rate, and the run goes on', async () => {
  const scene = Object.assign(new Scene(), { capacity: 60 });
  const { code, json } = await scene.prove(SERVER);
  const points: { offered: number; goodput: number }[] = json.overload;
  deepEqual(
    points.map(({ offered }) => Math.round((2 * offered) / json.highestRate) / 2),
    [0.5, 1, 2, 5, 10],
  );
  ok(points[0]!.goodput >= 0.9 * points[0]!.offered, JSON.stringify(points));
  ok(points[4]!.goodput <= 0.2 * points[4]!.offered, JSON.stringify(points));
  match(scene.files.get('mq-raft-prove.html') ?? '', /Goodput against offered load.*<circle/);
  equal(code, 0);
});

test('a busy client gets more processes', async () => {
  const scene = Object.assign(new Scene(), { capacity: 60, busyShare: 1 });
  scene.onKill = () => scene.interruptNow();
  equal((await scene.prove(`${SERVER} --processes 2`)).json.processCount, 2);
});

for (const [words, wantCode, want] of [
  ['--server mq:1 --topics t --commands m.yaml', 2, /needs confirmation/],
  ['--server mq:1 --topics t --commands m.yaml --dry-run', 0, /kill +off \{host\}.*dry run/s],
  ['--server mq:1 --topics t', 2, /no way to cause a fault/],
  ['--server mq:1', 2, /--server and --topics go together/],
  [`${SERVER} --faults power-cut`, 2, /needs a command for power-cut/],
  [`${SERVER} --faults transfer`, 2, /needs a cluster of mq-raft/],
  ['--faults burn', 2, /'burn' is not a fault/],
  ['--commands none.yaml', 2, /there is no file none.yaml/],
] as const) {
  test(`prove ${words} changes nothing`, async () => {
    const scene = new Scene();
    equal((await scene.prove(words)).code, wantCode);
    match(scene.stdout.text + scene.stderr.text, want);
    deepEqual([scene.commands, [...scene.files.keys()]], [[], ['m.yaml']]);
  });
}

const fileOf = (text: string) => readCommandsFile({ read: () => text }, 'm.yaml');

test('a name reaches a command only as a harmless argument', () => {
  const restore = '\nrestore: on {host}';
  throws(() => fileOf(`kill: [sh, -c, "off {host}"]${restore}`), { why: /inside a shell line/ });
  throws(() => fileOf(`kill: sh -c 'off {host}'${restore}`), { why: /not run by a shell/ });
  throws(() => fileOf(`kill: off${restore}`), { why: /neither \{host\} nor \{node\}/ });
  throws(() => fileOf('kill: off {host}'), { why: /restore is missing/ });
  for (const host of ['a;b', '-v', 'a b', '$(a)', ''])
    throws(() => commandsFor(['{host}'], 'kill', [{ host, node: 'n', group: 'g' }]), /not safe/);
  const sharing = ['n1', 'n2'].map((node) => ({ host: 'a', node, group: 'g' }));
  deepEqual(commandsFor(['ssh', 'root@{host}'], 'kill', sharing), [['ssh', 'root@a']]);
});

test('the files of commands in the manual are valid', () => {
  const blocks = [
    ...readFileSync('docs/operations/prove.md', 'utf8').matchAll(/^```yaml\n(.*?)^```/gms),
  ];
  equal(blocks.length, 2);
  for (const [, text = ''] of blocks) ok(fileOf(text).breaks.has('kill'));
});

test("the manual's patterns for systemctl match every broker, and not their target", () => {
  const patterns = readFileSync('docs/operations/prove.md', 'utf8').match(/mq-raft-\S*\*[\w.]*/g);
  const units = ['mq-raft-broker.service', 'mq-raft-broker-2.service', 'mq-raft-brokers.target'];
  equal(patterns?.length, 3);
  for (const pattern of patterns) {
    const glob = new RegExp(`^${pattern.replace('*', '.*')}$`);
    deepEqual(
      units.filter((unit) => glob.test(unit)),
      units.slice(0, 2),
    );
  }
});

test('the error for a file of commands stays short, whatever the file holds', () => {
  const keys = Array.from({ length: 500 }, (_, at) => `key${at}: x\n`).join('');
  throws(() => fileOf(keys), { why: /^(line \d+: .{1,200}\n){20}and 482 more$/ });
  throws(() => fileOf(`kill: *${'a'.repeat(100_000)}`), { why: /^line 1: .{1,600}$/ });
});
