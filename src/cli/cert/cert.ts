/** `mq-raft cert init|issue|renew|rotate|show`: the cluster's own certificate authority. Only `renew --all` asks the cluster. */

import { basename } from 'node:path';
import { type Command, Option } from 'commander';
import { DAY_MS } from '../../base/durations.ts';
import { chainOf, expiryOf, fingerprintOf, nameOf } from '../../io/certificate-chain.ts';
import {
  type CertificateIdentity,
  identityInAltNames,
  identityUri,
  parseIdentityUri,
  ROLES,
} from '../../io/certificate-identity.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseValidityMs, type Run } from '../invocation/invocation.ts';
import { parseList } from '../invocation/lists.ts';
import type { Verb } from '../invocation/verb.ts';
import { jsonLine } from '../output/json.ts';
import { plural, printable } from '../output/text.ts';
import {
  AUTHORITY_VALIDITY_MS,
  type CertificateFile,
  ClusterAuthority,
  hostsOf,
  parseHost,
  readCertificates,
  VALIDITY_MS_DEFAULT,
} from './cluster-authority.ts';

const parseValidity = parseValidityMs(AUTHORITY_VALIDITY_MS);

const ROTATION_STEPS = `   Wait until each server logs tls.authorities_changed.
2. Run mq-raft cert renew --all, and copy each certificate to its owner.
   Wait until each server logs tls.certificate_changed.
3. Run mq-raft cert rotate --finish.`;

interface CertOptions {
  readonly dir: string;
  readonly host?: readonly string[];
  readonly role?: CertificateIdentity['role'];
  readonly validFor?: number;
  readonly all?: true;
  readonly finish?: true;
}

interface Job {
  readonly invocation: Invocation;
  readonly authority: ClusterAuthority;
  readonly options: CertOptions;
  readonly args: readonly string[];
}

/** Asks the cluster. Its result words why a certificate must not be renewed, or is null. */
export type FindEnded = (
  invocation: Invocation,
  authority: ClusterAuthority,
) => Promise<(file: CertificateFile) => string | null>;

/** Passes a change of the authority on to the copies of its files. */
export type UpdateCopies = (invocation: Invocation, authority: ClusterAuthority) => Promise<void>;

export const authorityVerbs = (
  findEnded: FindEnded,
  updateCopies: UpdateCopies,
): readonly Verb[] => [
  {
    name: 'init',
    short: null,
    description: 'create a certificate authority for a cluster',
    help: `Writes authority.pem, which signs certificates and must stay secret, and ca.crt,
which every node and client trusts. Both are valid for ten years.

Examples:
  mq-raft cert init`,
    build: (command, run) => perform(command, run, init),
  },
  {
    name: 'issue',
    short: null,
    description: 'issue a certificate for a broker, a name server or a user',
    help: `Writes the certificate and its key to issued/NAME.pem.

Examples:
  mq-raft cert issue n1 --host mq1.example.com,10.0.0.1
  mq-raft cert issue ns1 --role namesrv --host 10.0.0.1
  mq-raft cert issue alice --role user --valid-for 30d`,
    build: (command, run) => {
      command
        .argument('<name>', 'node id, or name of the name server or user')
        .option('--host <host,...>', 'DNS names and IP addresses of the server', parseHosts)
        .addOption(new Option('--role <role>', 'what it identifies (default: node)').choices(ROLES))
        .option('--valid-for <duration>', 'lifetime (default: 365d)', parseValidity);
      perform(command, run, issue);
    },
  },
  {
    name: 'renew',
    short: null,
    description: 'reissue certificates with new keys and the same names',
    help: `Examples:
  mq-raft cert renew n1 n2
  mq-raft cert renew --all`,
    build: (command, run) => {
      command
        .argument('[names...]', 'names given to `cert issue`')
        .option('--all', 'all but revoked ones and removed nodes; asks the cluster')
        .option('--valid-for <duration>', 'lifetime (default: as before)', parseValidity);
      perform(command, run, (job) => renew(job, findEnded), updateCopies);
    },
  },
  {
    name: 'rotate',
    short: null,
    description: 'replace the authority without stopping the cluster',
    help: `Both authorities are trusted until --finish, which revokes every certificate
of the old one. Each step prints what to copy next.

Examples:
  mq-raft cert rotate
  mq-raft cert rotate --finish`,
    build: (command, run) =>
      perform(
        command.option('--finish', 'stop trusting the old authority'),
        run,
        rotate,
        updateCopies,
      ),
  },
  {
    name: 'show',
    short: null,
    description: 'show identity, hosts, issuer and expiry of certificates',
    help: `A certificate expires with the first of its chain, as far as the files have it.
Exit code 8 if one has expired.

Examples:
  mq-raft cert show
  mq-raft cert show /etc/mq-raft/n1.pem /etc/mq-raft/ca.crt`,
    build: (command, run) =>
      perform(
        command.argument('[files...]', 'PEM files (default: all of the authority)'),
        run,
        show,
      ),
  },
];

function perform(
  command: Command,
  run: Run,
  work: (job: Job) => Promise<CliExit> | CliExit,
  updateCopies?: UpdateCopies,
): void {
  command.option('--dir <directory>', 'directory of the authority', 'mq-raft-ca').action(() =>
    run(command, async (invocation) => {
      const options = command.opts<CertOptions>();
      const authority = new ClusterAuthority(options.dir, invocation.environment);
      const exit = await work({ invocation, authority, options, args: command.args });
      await updateCopies?.(invocation, authority);
      return exit;
    }),
  );
}

function init({ authority, invocation }: Job): CliExit {
  authority.create();
  printCertificates(invocation, authority.trusted());
  invocation.note(
    `Keep ${authority.keyPath} secret; servers do not need it.\nNext, for each broker: mq-raft cert issue NODE --host HOST`,
  );
  return CLI_EXIT.ok;
}

function issue({ args: [name = ''], authority, invocation, options }: Job): CliExit {
  const { role = 'node', host: hosts = [], validFor: validForMs = VALIDITY_MS_DEFAULT } = options;
  const identity = parseIdentityUri(identityUri({ role, name }));
  if (role === 'user' && hosts.length > 0) throw usageError('A user certificate takes no --host');
  if (identity === null)
    throw usageError(
      `'${printable(name)}' is not a valid name`,
      'use 1 to 64 letters, digits, "_", "-", "." and "@"',
    );
  if (identity.role !== 'user' && hosts.length === 0) {
    throw usageError(
      'A server certificate needs --host',
      'list every name and address that the server is reached by, or give --role user',
    );
  }
  const issued = authority.issue({ identity, hosts, validForMs });
  printCertificates(invocation, [issued]);
  invocation.note(
    identity.role === 'user'
      ? `It identifies the user ${name} (see mq-raft user add). Use it with:\n  --ca ${authority.trustPath} --credentials ${issued.path}`
      : `Copy it and ${authority.trustPath} to /etc/mq-raft on the server, and set:
  tls-cert: /etc/mq-raft/${name}.pem
  tls-key: /etc/mq-raft/${name}.pem
  tls-ca: /etc/mq-raft/ca.crt
  tls-client-auth: nodes   # in a running cluster, first: optional`,
  );
  return CLI_EXIT.ok;
}

async function renew({ args, authority, invocation, options }: Job, findEnded: FindEnded) {
  const hasNames = args.length > 0;
  if (hasNames === (options.all === true))
    throw usageError('Give either the names to renew or --all');
  const issued = await authority.issued();
  const fileNameOf = ({ path }: CertificateFile): string => basename(path, '.pem');
  const names = args.map((arg) => basename(arg, '.pem'));
  const missing = names.find((name) => !issued.map(fileNameOf).includes(name));
  if (missing !== undefined || issued.length === 0) {
    const what = `${options.dir} has no certificate ${missing ?? 'to renew'}`;
    throw new CliError({
      exit: CLI_EXIT.notFound,
      what,
      why: null,
      todo: 'list them with `mq-raft cert show`',
    });
  }
  const endOf = hasNames ? () => null : await findEnded(invocation, authority);
  const chosen: CertificateFile[] = [];
  for (const file of issued.filter((each) => !hasNames || names.includes(fileNameOf(each)))) {
    const end = endOf(file);
    if (end === null) chosen.push(file);
    else {
      authority.markEnded(file);
      invocation.note(`not renewed: ${fileNameOf(file)} ${end}`);
    }
  }
  printCertificates(
    invocation,
    chosen.map((file) => authority.renew(file, options.validFor)),
  );
  invocation.note('Copy each file over the old one. Servers reload it within 10 seconds.');
  for (const file of hasNames ? chosen : []) {
    const revoke = `mq-raft cert revoke ${fingerprintOf(file.certificate)}`;
    invocation.note(`If the old key of ${fileNameOf(file)} was exposed, then run:\n  ${revoke}`);
  }
  return CLI_EXIT.ok;
}

async function rotate({ authority, invocation, options }: Job): Promise<CliExit> {
  if (options.finish) await authority.finishRotation();
  else authority.beginRotation();
  printCertificates(invocation, authority.trusted());
  const copy = `Copy ${authority.trustPath} to every server and client.`;
  invocation.note(
    options.finish
      ? `${copy}\nCertificates of the old authority are refused from then on.`
      : `1. ${copy}\n${ROTATION_STEPS}`,
  );
  return CLI_EXIT.ok;
}

async function show({ args, authority, invocation }: Job): Promise<CliExit> {
  const { environment } = invocation;
  const files =
    args.length > 0
      ? args.flatMap((path) => readCertificates(path, environment))
      : [...authority.trusted(), ...(await authority.issued())];
  printCertificates(invocation, files);
  const nowMs = environment.clock.wallMs();
  return files.some((file) => describe(file, files, nowMs).expired)
    ? CLI_EXIT.unhealthy
    : CLI_EXIT.ok;
}

function parseHosts(text: string): readonly string[] {
  return [...new Set(parseList('--host', text).map((host) => parseHost('--host', host)))];
}

function describe(
  { path, certificate }: CertificateFile,
  all: readonly CertificateFile[],
  nowMs: number,
) {
  const identity = identityInAltNames(certificate.subjectAltName);
  const issuers = all.map((file) => file.certificate);
  const { expiresAtMs, authority } = expiryOf(chainOf(certificate, issuers, []));
  return {
    path,
    role: identity?.role ?? (certificate.ca ? 'authority' : 'other'),
    name: identity?.name ?? nameOf(certificate.subject),
    hosts: hostsOf(certificate),
    issuer: nameOf(certificate.issuer),
    expiresAt: new Date(expiresAtMs).toISOString(),
    expired: expiresAtMs <= nowMs,
    ...(authority !== undefined && { expiresWith: authority }),
    fingerprint: certificate.fingerprint256,
  };
}

function printCertificates(
  { environment, output, paint, print }: Invocation,
  files: readonly CertificateFile[],
): void {
  const nowMs = environment.clock.wallMs();
  const certificates = files.map((file) => describe(file, files, nowMs));
  if (output === 'json') {
    print(jsonLine({ kind: 'certificates', certificates }));
    return;
  }
  for (const { path, role, name, hosts, issuer, expiresAt, expired, expiresWith } of certificates) {
    const dayCount = Math.round((Date.parse(expiresAt) - nowMs) / DAY_MS);
    const left = dayCount === 0 ? 'within a day' : `in ${plural(dayCount, 'day')}`;
    const row = (label: string, text: string) => print(`  ${label.padEnd(10)} ${text}\n`);
    print(`${paint(printable(path), 'bold')}\n`);
    row(role, printable(name));
    if (hosts.length > 0) row('hosts', printable(hosts.join(', ')));
    if (issuer !== name) row('issuer', printable(issuer));
    row(
      'expires',
      `${expiresAt.replace('.000', '')} (${expired ? paint('EXPIRED', 'bad') : left})`,
    );
    if (expiresWith !== undefined) row('', `with its authority ${printable(expiresWith)}`);
  }
}
