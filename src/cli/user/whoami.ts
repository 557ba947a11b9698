/** `mq-raft whoami`: whom the command's credentials name. */
import type { Command } from 'commander';
import { printable } from '../../base/printable.ts';
import { endMsOf } from '../../io/certificate-chain.ts';
import { identityInAltNames } from '../../io/certificate-identity.ts';
import { parseToken } from '../../protocol/security/access-token.ts';
import { readCertificates } from '../cert/cluster-authority.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { jsonLine } from '../output/json.ts';
import { askAnyNode } from './login.ts';

interface Claimed {
  readonly proof: 'none' | 'secret' | 'token' | 'certificate' | 'cluster key';
  readonly user?: string | undefined;
  readonly person?: string | undefined;
  readonly expiresAtMs?: number | undefined;
}

const HELP = `
With access-mode enforce it fails unless the cluster accepts them.

Examples:
  mq-raft whoami --context prod`;

export function addWhoamiCommand(program: Command, run: Run): Command {
  return program
    .command('whoami')
    .description('show whom your credentials name')
    .addHelpText('after', HELP)
    .action((_options, self: Command) => run(self, showIdentity));
}

async function showIdentity(invocation: Invocation): Promise<CliExit> {
  const { client, output, print, signal } = invocation;
  // Every valid user may ask this.
  await askAnyNode(client(), { kind: 'status' }, signal);
  const { expiresAtMs, person = null, proof, user = null } = claimedBy(invocation);
  const expiresAt = expiresAtMs === undefined ? null : new Date(expiresAtMs).toISOString();
  if (output === 'json') print(jsonLine({ kind: 'identity', user, person, proof, expiresAt }));
  else {
    const name = person === null ? (user ?? 'nobody') : `${person} (${user})`;
    const by = proof === 'none' ? 'no credentials' : `by ${proof}`;
    print(`${printable(name)}, ${by}${expiresAt === null ? '' : `, until ${expiresAt}`}\n`);
  }
  return CLI_EXIT.ok;
}

function claimedBy({ credentials, environment }: Invocation): Claimed {
  if (credentials === null) return { proof: 'none' };
  if ('token' in credentials) return { ...parseToken(credentials.token), proof: 'token' };
  if (!('certificatePath' in credentials))
    return { user: credentials.user, proof: 'keyPath' in credentials ? 'cluster key' : 'secret' };
  const leaf = readCertificates(credentials.certificatePath, environment)[0]?.certificate;
  const user = identityInAltNames(leaf?.subjectAltName)?.name;
  return { user, proof: 'certificate', expiresAtMs: leaf && endMsOf(leaf) };
}
