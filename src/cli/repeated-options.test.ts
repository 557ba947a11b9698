import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { type Command, CommanderError, type Option } from 'commander';
import { openBroker } from '../../test/broker/broker-fixture.ts';
import { ClusterTerminal } from '../../test/cli/cluster-terminal.ts';
import { MemoryTerminal, reportOf } from '../../test/cli/memory-environment.ts';
import { BROKER_SETTINGS } from '../config/broker-settings.ts';
import { parseCommandLine } from '../config/command-line.ts';
import { NAMESRV_SETTINGS } from '../config/namesrv-settings.ts';
import { collected, isList } from '../config/repeated-options.ts';
import { CliError } from './invocation/cli-error.ts';
import { buildProgram } from './main.ts';

const aTerminal = () => new MemoryTerminal((_, address) => reportOf(address));

/** Every option accepts two of these, or of its choices. */
const SAMPLES = [
  'a b 1 3 100 200 8m 16m 2d 3d 2026-11-20 2026-11-21 a:1 b:2 a=a:1 b=b:2',
  'pub sub fifo delay topics users kill pause derived DERIVED a{node} b{node}',
].flatMap((line) => line.split(' '));

async function allOptions(): Promise<readonly (readonly [Command, Option])[]> {
  const below = (command: Command): Command[] => [command, ...command.commands.flatMap(below)];
  const program = await buildProgram(aTerminal().environment(), async () => {});
  return below(program).flatMap((command) =>
    command.options
      .filter(({ optional, required }) => optional || required)
      .map((option) => [command, option] as const),
  );
}

function outcomeOf([command, { long = '' }]: readonly [Command, Option], text: string) {
  try {
    command.parseOptions([long, text]);
    return 'taken';
  } catch (error) {
    if (!(error instanceof CliError || error instanceof CommanderError)) throw error;
    return error.message.includes('has two values') ? 'refused' : 'invalid';
  }
}

test('no option of any command loses a value when it is given twice', async () => {
  const [twice, once] = [await allOptions(), await allOptions()];
  ok(twice.length > 500);
  const untried: string[] = [];
  for (const [at, place] of twice.entries()) {
    const [command, option] = place;
    const name = `${command.name()} ${option.long}`;
    const valueIn = (each?: Command) =>
      JSON.stringify(each?.getOptionValue(option.attributeName()));
    const texts = option.argChoices ?? [...SAMPLES, ...option.description.split(/[\s,]+/)];
    const first = texts.findIndex((text) => outcomeOf(place, text) === 'taken');
    const firstValue = valueIn(command);
    let outcome = 'invalid';
    const second = texts.slice(first + 1).find((text) => {
      outcome = outcomeOf(place, text);
      return outcome !== 'invalid';
    });
    if (first < 0 || second === undefined) untried.push(name);
    else if (isList(option) || option.variadic || option.parseArg === collected) {
      deepEqual([outcome, outcomeOf(once[at]!, second)], ['taken', 'taken'], name);
      notEqual(valueIn(command), firstValue, name);
      notEqual(valueIn(command), valueIn(once[at]?.[0]), name);
    } else equal(outcome, 'refused', name);
  }
  deepEqual(untried, []);
});

test('no flag of a server loses a value when it is given twice', () => {
  for (const server of [BROKER_SETTINGS, NAMESRV_SETTINGS]) {
    const forms = Object.entries(server.table).map(([key, { form }]) => [key, form] as const);
    for (const [key, form] of [...forms, ['config', 'text'] as const]) {
      const line = parseCommandLine(server, [`--${key}`, 'a', `--${key}=b`], {});
      if (form === 'list' || form === 'members')
        deepEqual(line.kind === 'flags' && line.flags, { [key]: 'a,b' });
      else match(JSON.stringify(line), new RegExp(`"refused".*'--${key}' has two values`));
    }
  }
});

test('an option and its negation are refused, and the same value twice is not', async () => {
  for (const [line, exit] of [
    ['drain n1 --wait 5m --no-wait', 2],
    ['topic set a --no-keep-unconsumed --keep-unconsumed', 2],
    ['-o json status -o table', 2],
    ['status --group a --broker-group b', 2],
    ['-o json status --output=json --timeout 5s --timeout 5s', 0],
  ] as const) {
    const terminal = aTerminal();
    equal(await terminal.run(...line.split(' ')), exit, line);
    equal(terminal.stderr.text.includes('has two values'), exit === 2, line);
  }
});

test('a rule denies every action and network that was named', async () => {
  const terminal = new ClusterTerminal(await openBroker());
  const run = (line: string) => terminal.run(...line.split(' '));
  equal(await run('user add web'), 0);
  const rule = 'acl deny --user web --topic pay --action pub';
  equal(await run(`${rule} --action sub --from 10.0.0.1 --from 10.0.0.2`), 0);
  match(terminal.stdout.text, /pub, ?sub.*10\.0\.0\.1, ?10\.0\.0\.2/);
  equal(await run(`${rule} --topic refunds`), 2);
  equal(await terminal.run(...'acl delete --user web --topic pay --action'.split(' '), ','), 2);
});
