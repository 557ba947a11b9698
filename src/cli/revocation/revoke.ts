/** `mq-raft cert revoke|list`: the cluster's list of revoked certificates. */

import { resolve } from 'node:path';
import type { Command } from 'commander';
import { partsOf } from '../../client/every-group.ts';
import { fingerprintOf, nameOf } from '../../io/certificate-chain.ts';
import { identityInAltNames } from '../../io/certificate-identity.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import { FINGERPRINT, holderName } from '../../protocol/requests/certificates.ts';
import { authorityVerbs, type UpdateCopies } from '../cert/cert.ts';
import { readCertificates, refusal } from '../cert/cluster-authority.ts';
import { usageError } from '../invocation/cli-error.ts';
import { DRY_RUN_OPTION, printDryRun } from '../invocation/dry-run.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { addNoun, type Verb } from '../invocation/verb.ts';
import { keyHolders, labelOf, requireAllGroups } from '../key/key-holders.ts';
import { jsonLine } from '../output/json.ts';
import { printable, timeText } from '../output/text.ts';
import { ProductionDirectory } from '../production/production-directory.ts';
import { findEnded } from './ended.ts';

interface Named {
  readonly fingerprint: string;
  /** Empty if only the fingerprint is known. */
  readonly name: string;
}

const updateCopies: UpdateCopies = async ({ environment }, { trustPath }) =>
  ProductionDirectory.around(resolve(trustPath), environment)?.updateCopies();

const revoke: Verb = {
  name: 'revoke',
  short: null,
  description: 'make the cluster refuse a certificate, for good',
  help: `Its connections end. A certificate that a member, a name server or this command
uses is refused: renew it first. Removing a node revokes its certificate.

Examples:
  mq-raft cert revoke mq-raft-ca/issued/alice.pem`,
  build: (command, run) =>
    void command
      .argument('<certificate>', 'a PEM file, or a SHA-256 fingerprint')
      .option(...DRY_RUN_OPTION)
      .action((given: string, { dryRun }: { readonly dryRun?: true }, self: Command) =>
        run(self, (invocation) => revokeOne(invocation, given, dryRun === true), 'write'),
      ),
};

const list: Verb = {
  name: 'list',
  short: null,
  description: 'list the certificates of the members, and the revoked ones',
  help: 'Examples:\n  mq-raft cert list',
  build: (command, run) => void command.action((_options, self: Command) => run(self, showList)),
};

export function addCertCommand(program: Command, run: Run): readonly Command[] {
  const description = 'certificates for mutual TLS and for users';
  const verbs = [...authorityVerbs(findEnded, updateCopies), revoke, list];
  return addNoun(program, { name: 'cert', description, verbs }, run);
}

async function revokeOne(
  invocation: Invocation,
  given: string,
  isDryRun: boolean,
): Promise<CliExit> {
  const { client, output, print, signal } = invocation;
  const certificate = certificateOf(given, invocation);
  const silent = await requireUnused(certificate.fingerprint, invocation);
  const request = { kind: 'certificateRevoke', ...certificate, isDryRun } as const;
  await client().askCatalogue(request, { signal });
  const label = printable(certificate.name || certificate.fingerprint);
  if (isDryRun) return printDryRun(invocation, `revoke the certificate ${label}`);
  // Each broker group has copied it when it answers.
  const confirm = (name: string) => client().askGroup(name, request, { signal });
  await partsOf(await client().directory.names(), confirm, (name, error) =>
    invocation.noteLacking(name, error, true),
  );
  const told = { kind: 'certificateRevoked', ...certificate, silent };
  print(output === 'json' ? jsonLine(told) : `revoked the certificate ${label}\n`);
  if (silent.length > 0)
    invocation.note(
      `warning: no answer from ${silent.join(', ')}. A server that is cut off accepts a node certificate on its raft port until it has caught up. If the certificate was stolen, stop that server meanwhile`,
    );
  return CLI_EXIT.ok;
}

function certificateOf(given: string, { environment }: Invocation): Named {
  // As `cert show` and OpenSSL print it.
  const digits = given.replace(/^.*fingerprint=|[:\s]/gi, '').toLowerCase();
  if (FINGERPRINT.test(digits)) return { fingerprint: digits, name: '' };
  const [first] = readCertificates(given, environment);
  if (first === undefined || first.certificate.ca)
    throw usageError(`${given} is an authority`, 'replace it with `mq-raft cert rotate`');
  const { subject, subjectAltName } = first.certificate;
  const name = identityInAltNames(subjectAltName)?.name ?? nameOf(subject);
  return { fingerprint: fingerprintOf(first.certificate), name };
}

/**
 * The catalogue knows the certificates that members had some seconds ago. This asks every server what it has now.
 *
 * @returns the members that have not answered
 */
async function requireUnused(fingerprint: string, invocation: Invocation): Promise<string[]> {
  const { credentials, environment } = invocation;
  const own = credentials !== null && 'certificatePath' in credentials ? credentials : null;
  const ownChain = own === null ? [] : readCertificates(own.certificatePath, environment);
  if (ownChain.some(({ certificate }) => fingerprintOf(certificate) === fingerprint)) {
    const todo = 'run it with the credentials that stay, so that an administrator is left';
    throw refusal('This command uses that certificate', todo);
  }
  const { members, nameServers, seen } = await keyHolders(invocation, []);
  requireAllGroups(seen);
  const uses = (said: object) => 'certificate' in said && said.certificate === fingerprint;
  const holder =
    members.filter(({ said }) => uses(said)).map(labelOf)[0] ??
    nameServers.find(({ said }) => uses(said))?.address;
  if (holder !== undefined) throw brokerError('certificateInUse', { holder });
  return members.filter(({ said }) => 'why' in said).map(labelOf);
}

async function showList({ client, output, print, signal }: Invocation): Promise<CliExit> {
  const { members, revoked } = await client().askCatalogue({ kind: 'certificateList' }, { signal });
  const ended = revoked.toSorted((a, b) => a.atMs - b.atMs);
  if (output === 'json') {
    const dated = ended.map(({ atMs, ...named }) => ({
      ...named,
      revokedAt: new Date(atMs).toISOString(),
    }));
    print(jsonLine({ kind: 'certificateList', members, revoked: dated }));
    return CLI_EXIT.ok;
  }
  for (const member of members) print(`${holderName(member)}\n  ${member.fingerprint}\n`);
  for (const { atMs, fingerprint, name } of ended) {
    print(`revoked at ${timeText(atMs)}  ${printable(name)}\n  ${fingerprint}\n`);
  }
  if (ended.length === 0) print('no certificate is revoked\n');
  return CLI_EXIT.ok;
}
