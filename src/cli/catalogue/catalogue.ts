/** `mq-raft catalogue show|settle|rejoin`. */
import type { Command } from 'commander';
import { mapBounded } from '../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../client/limits.ts';
import { type AnswerTo, BrokerError } from '../../protocol/broker-api.ts';
import type { CatalogueStandingRequest } from '../../protocol/requests/catalogue.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { jsonLine } from '../output/json.ts';

type Standing = AnswerTo<CatalogueStandingRequest> & { readonly brokerGroup: string };

const SETTLE_HELP = `
Name an item as \`mq-raft catalogue show\` does. Every broker group then gets the
catalogue's version. A user, a quota or the settings of a consumer group that
the catalogue lacks are removed. A topic is never deleted.

Examples:
  mq-raft catalogue settle topic orders
  mq-raft catalogue settle user shop --from broker-b`;

export function addCatalogueCommand(program: Command, run: Run): Command {
  const catalogue = program
    .command('catalogue')
    .description('the topics, users and settings that all broker groups share');
  catalogue
    .command('show')
    .description('show which broker group has the catalogue, and where the others differ')
    .addHelpText('after', '\nExamples:\n  mq-raft catalogue show')
    .action((_options, command: Command) => run(command, show));
  catalogue
    .command('settle')
    .description('make one item the same in all broker groups')
    .argument('<item...>', 'its kind and name, such as: topic orders')
    .option('--from <broker-group>', "use this broker group's version of the item")
    .addHelpText('after', SETTLE_HELP)
    .action((words: string[], { from }: { from?: string }, command: Command) =>
      run(command, (invocation) => settle(invocation, words.join(' '), from), 'write'),
    );
  catalogue
    .command('rejoin')
    .description('let a broker group follow a restored catalogue; it keeps what it has')
    .argument('<broker-group>')
    .addHelpText('after', '\nExamples:\n  mq-raft catalogue rejoin broker-b')
    .action((brokerGroup: string, _options, command: Command) =>
      run(command, (invocation) => rejoin(invocation, brokerGroup), 'write'),
    );
  return catalogue;
}

/** A group that does not answer is named when the command ends. */
async function standingsOf(invocation: Invocation): Promise<readonly Standing[]> {
  const { signal, silentGroups } = invocation;
  const client = invocation.client();
  const request = { kind: 'catalogueStanding', withDifferences: true } as const;
  const all = await mapBounded(await client.directory.names(), GROUPS_AT_ONCE_MAX, async (name) => {
    try {
      return [{ ...(await client.askGroup(name, request, { signal })), brokerGroup: name }];
    } catch (error) {
      if (!(error instanceof BrokerError && ['timeout', 'busy'].includes(error.code))) throw error;
      silentGroups.set(name, { exit: CLI_EXIT.unknown, why: error.message });
      return [];
    }
  });
  return all.flat();
}

async function show(invocation: Invocation): Promise<CliExit> {
  const { note, output, print } = invocation;
  const standings = await standingsOf(invocation);
  if (output === 'json') {
    const groups = standings.map(({ brokerGroup, home, phase, position, trouble, differences }) => {
      return { brokerGroup, home, phase, version: position.version, trouble, differences };
    });
    print(jsonLine({ kind: 'catalogue', groups }));
    return CLI_EXIT.ok;
  }
  print(standings.map(standingText).join(''));
  const [first] = standings.flatMap(({ differences }) => differences);
  if (first !== undefined) note(`\nSettle each, as in:  mq-raft catalogue settle '${first.key}'`);
  return CLI_EXIT.ok;
}

function standingText(standing: Standing): string {
  const { brokerGroup, home, phase, position, trouble, differences } = standing;
  const words = {
    none: 'has no catalogue',
    home: `has the catalogue, version ${position.version}`,
    promised: `is joining ${home}`,
    copying: `is copying everything from ${home}`,
    following: `follows ${home}, version ${position.version}`,
  };
  const details = [trouble, ...differences.map(({ key, sentence }) => `${key}: ${sentence}`)];
  const lines = details.filter((line) => line !== '').map((line) => `  ${line}\n`);
  return `${brokerGroup || 'This broker group'} ${words[phase]}\n${lines.join('')}`;
}

async function settle(invocation: Invocation, key: string, from?: string): Promise<CliExit> {
  const { output, print, signal } = invocation;
  const client = invocation.client();
  const standings = await standingsOf(invocation);
  const differing = standings
    .filter(({ differences }) => differences.some((each) => each.key === key))
    .map(({ brokerGroup }) => brokerGroup);
  if (differing.length === 0) {
    const what = `No broker group that answers differs in '${key}'`;
    throw new CliError({
      exit: CLI_EXIT.notFound,
      what,
      why: null,
      todo: 'mq-raft catalogue show',
    });
  }
  if (from !== undefined) {
    if (!differing.includes(from)) throw usageError(`${from} does not differ in '${key}'`);
    await client.askGroup(from, { kind: 'catalogueTake', key, from, mayReplace: true }, { signal });
  }
  const groups = await mapBounded(differing, GROUPS_AT_ONCE_MAX, async (brokerGroup) => {
    const answer = await client.askGroup(brokerGroup, { kind: 'catalogueSettle', key }, { signal });
    return { brokerGroup, difference: answer.sentence };
  });
  const lines = groups.map(({ brokerGroup, difference }) =>
    difference === ''
      ? `${brokerGroup}: ${key} is settled\n`
      : `${brokerGroup}: ${key} still differs: ${difference}\n`,
  );
  print(output === 'json' ? jsonLine({ kind: 'catalogueSettled', key, groups }) : lines.join(''));
  return groups.every(({ difference }) => difference === '') ? CLI_EXIT.ok : CLI_EXIT.refused;
}

async function rejoin(invocation: Invocation, brokerGroup: string): Promise<CliExit> {
  const { signal } = invocation;
  await invocation.client().askGroup(brokerGroup, { kind: 'catalogueRejoin' }, { signal });
  return show(invocation);
}
