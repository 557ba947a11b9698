/**
 * The operator's directory of a production cluster: the authority in `ca/`, the cluster key, and a folder for each
 * machine. Only the authority and the key are state; a folder may be deleted once it is installed.
 */
import { randomBytes } from 'node:crypto';
import { basename, dirname, join, resolve } from 'node:path';
import type { CertificateIdentity } from '../../io/certificate-identity.ts';
import { ipOf } from '../../protocol/security/address-range.ts';
import {
  ClusterAuthority,
  PUBLIC_MODE,
  readCertificates,
  refusal,
  SECRET_MODE,
  VALIDITY_MS_DEFAULT,
} from '../cert/cluster-authority.ts';
import { usageError } from '../invocation/cli-error.ts';
import { shellWord } from '../invocation/command-words.ts';
import { type Context, putContext, readContexts } from '../invocation/contexts.ts';
import type { CliEnvironment } from '../invocation/environment.ts';
import { type Machine, machineFiles, machineHostOf } from './machines.ts';

export const ADMINISTRATOR = 'admin';
const KEY_SIZE_BYTES = 32;

type World = Pick<CliEnvironment, 'clock' | 'files' | 'stores' | 'configDirectory'>;

export interface WrittenMachine {
  readonly host: string;
  readonly nodeId: string | null;
  readonly nameServer: string | null;
  readonly path: string;
  /** The shell line that installs the folder on its machine and starts the servers. */
  readonly install: string;
}

export class ProductionDirectory {
  readonly path: string;
  readonly keyPath: string;
  readonly authority: ClusterAuthority;
  readonly #world: World;

  constructor(path: string, world: World) {
    this.path = path;
    this.keyPath = join(path, 'access.key');
    this.authority = new ClusterAuthority(join(path, 'ca'), world);
    this.#world = world;
  }

  /** @throws CliError unless `init --production` has written the directory */
  static open(path: string, world: World): ProductionDirectory {
    const directory = new ProductionDirectory(path, world);
    const [missing] = directory.#missing();
    if (missing === undefined) return directory;
    throw usageError(
      `${missing} does not exist`,
      '--cluster-dir takes the directory that `mq-raft init --production` wrote',
    );
  }

  /** The production directory that contains this `ca.crt`; null for a copy, or for another authority. */
  static around(trustPath: string, world: World): ProductionDirectory | null {
    const directory = new ProductionDirectory(dirname(dirname(trustPath)), world);
    const isIt = directory.authority.trustPath === trustPath && directory.exists;
    return isIt ? directory : null;
  }

  /** Keeps an authority and a key that exist: a second broker group shares them, and a lost key loses every secret. */
  create(): void {
    const missing = this.#missing();
    if (missing.includes(this.authority.keyPath)) this.authority.create();
    if (!missing.includes(this.keyPath)) return;
    const key = randomBytes(KEY_SIZE_BYTES).toString('hex');
    this.#world.files.write(this.keyPath, `${key}\n`, SECRET_MODE);
  }

  get exists(): boolean {
    return this.#missing().length === 0;
  }

  folderOf({ name }: Pick<Machine, 'name'>): string {
    return join(this.path, `mq-raft-${name}`);
  }

  hasIssued(name: string): boolean {
    return this.#world.files.read(this.authority.issuedPath(name)) !== null;
  }

  /** Whether the name has no certificate yet, or one for this host. */
  mayServe(name: string, host: string): boolean {
    if (!this.hasIssued(name)) return true;
    const [issued] = readCertificates(this.authority.issuedPath(name), this.#world);
    return issued?.certificate[ipOf(host) === null ? 'checkHost' : 'checkIP'](host) !== undefined;
  }

  /** @throws CliError if the name has a certificate for something else */
  checkName(name: string, host: string): void {
    const path = this.authority.issuedPath(name);
    if (name === ADMINISTRATOR) throw usageError(`${name} is the name of the administrator`);
    if (this.mayServe(name, host)) return;
    throw refusal(
      `${path} is not a certificate for ${host}`,
      'choose another name, or delete the file if nothing uses it',
    );
  }

  /** @throws CliError if the name is that of a context for another cluster */
  checkContext(name: string): void {
    const taken = readContexts(this.#world).contexts.find((each) => each.name === name);
    if (taken === undefined || taken.tls?.caPath === resolve(this.authority.trustPath)) return;
    throw refusal(
      `The context ${name} is for another cluster`,
      `choose another --cluster-id, or run \`mq-raft context remove ${name}\``,
    );
  }

  /** The administrator's certificate, and a context that uses it. */
  writeContext(name: string, nameServers: readonly string[]): Context {
    const before = readContexts(this.#world).contexts.find((each) => each.name === name);
    const context: Context = {
      name,
      kind: 'nameServers',
      addresses: nameServers,
      isProtected: before?.isProtected ?? false,
      tls: { caPath: resolve(this.authority.trustPath) },
      credentials: resolve(this.#certificate({ role: 'user', name: ADMINISTRATOR }, [])),
    };
    putContext(this.#world, context);
    return context;
  }

  write(machine: Machine): WrittenMachine {
    const { host, broker, nameServer } = machine;
    const { files } = this.#world;
    const folder = this.folderOf(machine);
    const copy = (from: string, name: string, mode: number): void =>
      files.write(join(folder, name), this.#read(from), mode);
    if (broker !== null) {
      const { nodeId: name, origin, sharedAddress } = broker;
      // The Node.js client checks every node's certificate against the first address that it was given.
      const peers = 'join' in origin ? origin.join : origin.members.map((each) => each.raftAddress);
      const hosts = [
        ...new Set([
          host,
          ...[...peers, ...(sharedAddress ? [sharedAddress] : [])].map(machineHostOf),
        ]),
      ];
      copy(this.#certificate({ role: 'node', name }, hosts), `${name}.pem`, SECRET_MODE);
    }
    if (nameServer !== null) {
      const { name } = nameServer;
      copy(this.#certificate({ role: 'namesrv', name }, [host]), `${name}.pem`, SECRET_MODE);
    }
    copy(this.keyPath, 'access.key', SECRET_MODE);
    copy(this.authority.trustPath, 'ca.crt', PUBLIC_MODE);
    for (const [name, text] of Object.entries(machineFiles(machine))) {
      // A broker's file may hold a join token.
      files.write(join(folder, name), text, name.endsWith('.yaml') ? SECRET_MODE : PUBLIC_MODE);
    }
    return this.describe(machine);
  }

  /** Brings the copies in the machines' folders up to date, so that none installs a retired key, certificate or authority. */
  async updateCopies(): Promise<void> {
    const { files, stores } = this.#world;
    const originals = [
      [this.keyPath, SECRET_MODE],
      [this.authority.trustPath, PUBLIC_MODE],
      ...(await this.authority.issued()).map(({ path }) => [path, SECRET_MODE] as const),
    ] as const;
    const folders = (await stores.disk.list(this.path)).filter((name) =>
      name.startsWith('mq-raft-'),
    );
    for (const [original, mode] of originals) {
      const text = this.#read(original);
      for (const folder of folders) {
        const path = join(this.path, folder, basename(original));
        if (files.exists(path) && files.read(path) !== text) files.write(path, text, mode);
      }
    }
  }

  describe(machine: Machine): WrittenMachine {
    const { name, host, broker, nameServer } = machine;
    const [path, there] = [this.folderOf(machine), `mq-raft-${name}`];
    const steps = [
      scp([path], host, ''),
      ...(broker?.restoredAt === undefined
        ? []
        : [scp([broker.restoredAt], host, `${there}/data`)]),
      `ssh ${host} 'sudo sh ${there}/install.sh && rm -r ${there}'`,
    ];
    return {
      host,
      nodeId: broker?.nodeId ?? null,
      nameServer: nameServer?.address ?? null,
      path,
      install: steps.join(' && '),
    };
  }

  /** Issues the certificate unless it exists. @returns its path */
  #certificate(identity: CertificateIdentity, hosts: readonly string[]): string {
    const path = this.authority.issuedPath(identity.name);
    if (this.hasIssued(identity.name)) return path;
    return this.authority.issue({ identity, hosts, validForMs: VALIDITY_MS_DEFAULT }).path;
  }

  #read(path: string): string {
    const text = this.#world.files.read(path);
    if (text === null) throw usageError(`${path} does not exist`);
    return text;
  }

  #missing(): readonly string[] {
    const paths = [this.authority.keyPath, this.keyPath];
    return paths.filter((path) => this.#world.files.read(path) === null);
  }
}

function scp(paths: readonly string[], host: string, to: string): string {
  // scp takes a relative path with a colon for a remote one.
  const from = paths.map((path) => shellWord(/^-|:/.test(path) ? resolve(path) : path));
  return `scp -rp ${from.join(' ')} ${shellWord(`${host.includes(':') ? `[${host}]` : host}:${to}`)}`;
}

/** One line for each host, which installs all of its folders. Of restored brokers, a host may have only one. */
export function installLines(machines: readonly WrittenMachine[]): readonly string[] {
  return [...new Set(machines.map(({ host }) => host))].map((host) => {
    const own = machines.filter((each) => each.host === host);
    const [only] = own;
    if (own.length === 1 && only !== undefined) return only.install;
    const paths = own.map(({ path }) => path);
    const names = paths.map((path) => basename(path).replace(/^mq-raft-/, ''));
    const each = 'sudo sh mq-raft-$n/install.sh && rm -r mq-raft-$n || exit';
    return `${scp(paths, host, '')} && ssh ${host} 'for n in ${names.join(' ')}; do ${each}; done'`;
  });
}

export function installText(machines: readonly WrittenMachine[]): string {
  return installLines(machines)
    .map((line) => `  ${line}\n`)
    .join('');
}
