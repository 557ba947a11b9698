/** `mq-raft login` signs a person in through the cluster's OpenID Connect provider, with the device flow. `logout` forgets the token. */
import type { Command } from 'commander';
import { printable } from '../../base/printable.ts';
import type { MqClient } from '../../client/mq-client.ts';
import { type ProviderClient, ProviderError } from '../../io/identity-provider.ts';
import { type AnswerTo, BrokerError, type BrokerRequest } from '../../protocol/broker-api.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { shellWord } from '../invocation/command-words.ts';
import { type Context, putContext } from '../invocation/contexts.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { jsonLine } from '../output/json.ts';

/** A node makes two requests to the provider. */
const SIGN_IN_MS_MAX = 10_000;
const TOKEN_FILE_MODE = 0o600;

const HELP = `
Open the address that it shows in any browser, and confirm the code. The token
lasts 8 hours and becomes the credentials of the context. Without a context it
is printed, for MQ_RAFT_TOKEN.

Examples:
  mq-raft login
  mq-raft login --context prod`;

export function addLoginCommand(program: Command, run: Run): Command {
  return program
    .command('login')
    .description("sign in as yourself, through the cluster's identity provider")
    .addHelpText('after', HELP)
    .action((_options, self: Command) => {
      // The context's credentials may be an earlier token that was deleted.
      self.setOptionValue('isAnonymous', true);
      return run(self, logIn);
    });
}

const LOGOUT_HELP = `
The context is left without credentials. A copy of the token stays valid until
it expires, or until \`mq-raft user rotate\` ends all tokens of its user.

Examples:
  mq-raft logout --context prod`;

export function addLogoutCommand(program: Command, run: Run): Command {
  return program
    .command('logout')
    .description('erase the token that login has given to the context')
    .addHelpText('after', LOGOUT_HELP)
    .action((_options, self: Command) => {
      self.setOptionValue('isAnonymous', true);
      return run(self, logOut);
    });
}

async function logOut({ context, environment, output, print }: Invocation): Promise<CliExit> {
  if (context === null)
    throw usageError('No context is in use', 'give --context NAME, or unset MQ_RAFT_TOKEN');
  const path = tokenPathOf(context, environment);
  const wasSignedIn = Boolean(environment.files.read(path));
  if (wasSignedIn) environment.files.write(path, '', TOKEN_FILE_MODE);
  if (context.credentials === path) putContext(environment, { ...context, credentials: null });
  if (output === 'json') print(jsonLine({ kind: 'logout', context: context.name, wasSignedIn }));
  else print(`${wasSignedIn ? 'signed out of' : 'not signed in to'} context ${context.name}\n`);
  return CLI_EXIT.ok;
}

function tokenPathOf({ name }: Context, { configDirectory }: Invocation['environment']): string {
  return `${configDirectory}/tokens/${encodeURIComponent(name)}.token`;
}

async function logIn(invocation: Invocation): Promise<CliExit> {
  const { client, context, note, output, print, signal } = invocation;
  const provider = await askAnyNode(client(), { kind: 'signInProvider' }, signal);
  const idToken = await idTokenFrom(provider, invocation);
  const issued = await askAnyNode(client(), { kind: 'signIn', idToken }, signal);
  const { person, token, user } = issued;
  const expiresAt = new Date(issued.expiresAtMs).toISOString();
  const kept = context === null ? { token } : { path: keep(token, context, invocation) };
  if (output === 'json') print(jsonLine({ kind: 'login', person, user, expiresAt, ...kept }));
  else {
    note(`signed in as ${printable(person)}, with the rights of ${user}, until ${expiresAt}`);
    if (context === null) print(`${token}\n`);
  }
  return CLI_EXIT.ok;
}

async function idTokenFrom(
  client: ProviderClient,
  { environment, note, signal }: Invocation,
): Promise<string> {
  const { issuer } = client;
  try {
    const provider = await environment.discoverProvider(client);
    // Not a note, which would be wrapped inside the address.
    return await provider.runDeviceFlow(({ code, url }) => {
      note(`To sign in, open this address and confirm the code ${printable(code)}:`);
      environment.stderr.write(`  ${printable(url)}\n`);
    }, signal);
  } catch (error) {
    if (!(error instanceof ProviderError)) throw error;
    const isDown = error.kind === 'unavailable';
    const problem = {
      exit: isDown ? CLI_EXIT.unavailable : CLI_EXIT.refused,
      what: isDown ? `Cannot use the identity provider ${issuer}` : `${issuer} did not sign you in`,
      why: error.message,
      todo: 'try again, or use a local user with --credentials FILE',
    };
    throw new CliError(problem, { cause: error });
  }
}

/** @returns the path of the token */
function keep(token: string, context: Context, { environment, note }: Invocation): string {
  const path = tokenPathOf(context, environment);
  environment.files.write(path, `${token}\n`, TOKEN_FILE_MODE);
  putContext(environment, { ...context, credentials: path });
  if (context.credentials !== null && context.credentials !== path) {
    const flag = `--credentials ${shellWord(context.credentials)}`;
    note(`context ${context.name} now uses your token; for its former credentials, add ${flag}`);
  }
  return path;
}

/** Any node can answer. One that is down, cut off or cannot reach the provider is passed over. */
export async function askAnyNode<R extends BrokerRequest>(
  client: MqClient,
  request: R,
  signal: AbortSignal,
): Promise<AnswerTo<R>> {
  const groups = await client.directory.groups();
  let problem = new BrokerError('timeout', 'No node is registered at the name servers.');
  for (const node of groups.flatMap(({ nodes }) => nodes)) {
    const answer = await client.askNode(node, request, signal, SIGN_IN_MS_MAX);
    if (!(answer instanceof BrokerError)) return answer;
    problem = answer;
    if (answer.code !== 'timeout' && answer.code !== 'busy') break;
  }
  throw problem;
}
