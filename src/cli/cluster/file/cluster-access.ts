/** How `cluster apply` reaches the cluster of its file, and runs other commands there. */
import { dirname, join } from 'node:path';
import { usageError } from '../../invocation/cli-error.ts';
import { type Context, contextNamed, putContext, readContexts } from '../../invocation/contexts.ts';
import {
  type GlobalOptions,
  type Invocation,
  openInvocation,
} from '../../invocation/invocation.ts';
import { parseAddresses } from '../../invocation/target.ts';
import { ADMINISTRATOR, ProductionDirectory } from '../../production/production-directory.ts';
import type { RunCli } from '../../support/support-files.ts';
import type { ClusterFile } from './cluster-file.ts';

const PASSED_ON = ['context', 'namesrv', 'ca', 'credentials'] as const;

export class ClusterAccess {
  /** The name servers of the file, and those that the context or a flag names. */
  readonly nameServers: readonly string[];
  /** The cluster key stands in while the cluster has no administrator. */
  keyPath: string | undefined;
  /** Its authority and administrator stand in for a missing context, as on a colleague's machine. */
  directory: ProductionDirectory | undefined;
  readonly #outer: Invocation;
  #options: GlobalOptions;
  readonly #cluster: string;
  readonly #runCli: RunCli;

  constructor(outer: Invocation, options: GlobalOptions, file: ClusterFile, runCli: RunCli) {
    if (options.endpoints !== undefined)
      throw usageError(
        '--endpoints reaches only one broker group',
        'leave it out: the file names the name servers',
      );
    [this.#outer, this.#options, this.#cluster, this.#runCli] = [
      outer,
      options,
      file.cluster,
      runCli,
    ];
    const { context } = this;
    this.nameServers = [
      ...new Set([
        ...file.nameServers.map(({ address }) => address),
        ...(context?.kind === 'nameServers' ? context.addresses : []),
        ...(options.namesrv === undefined ? [] : parseAddresses('--namesrv', options.namesrv)),
      ]),
    ];
  }

  /** The named context, or else the one with the cluster's name. Never the current context, which may be any cluster. */
  get context(): Context | null {
    const [{ environment }, { context: named }] = [this.#outer, this.#options];
    if (named !== undefined) return contextNamed(environment, named);
    return readContexts(environment).contexts.find(({ name }) => name === this.#cluster) ?? null;
  }

  /** The directory need not exist. @param path the path of the cluster file */
  directoryFor(path: string, given: string | undefined): ProductionDirectory {
    const { environment } = this.#outer;
    if (given !== undefined) return new ProductionDirectory(given, environment);
    const caPath = this.#options.ca ?? this.context?.tls?.caPath;
    const known = caPath ? ProductionDirectory.around(caPath, environment) : null;
    return known ?? new ProductionDirectory(join(dirname(path), this.#cluster), environment);
  }

  get lacksContext(): boolean {
    return this.context === null && this.directory !== undefined;
  }

  contextDiffers(addresses: readonly string[]): boolean {
    const known = this.context?.addresses ?? addresses;
    return known.toSorted().join() !== addresses.toSorted().join();
  }

  putContext(addresses: readonly string[]): void {
    const { context } = this;
    if (context === null || !this.contextDiffers(addresses)) return;
    putContext(this.#outer.environment, { ...context, kind: 'nameServers', addresses });
  }

  /** A rotation of the cluster key ends every token, so the key takes the place of the caller's. */
  async outliveToken({ keyPath }: ProductionDirectory): Promise<void> {
    const credentials = await this.with(async (invocation) => invocation.credentials);
    if (credentials === null || !('token' in credentials)) return;
    this.#options = { ...this.#options, credentials: keyPath };
    this.#outer.note(
      `The rotation ends your token, so this command goes on with ${keyPath}. Afterwards, get a new one with \`mq-raft login\`.`,
    );
  }

  /** Runs the work with all name servers, including those that the context lacks. */
  async with<T>(work: (invocation: Invocation) => Promise<T>): Promise<T> {
    const { environment, doing } = this.#outer;
    const options = { ...this.#targetOptions(), instead: this.nameServers };
    const { invocation, close } = openInvocation(options, environment, doing);
    try {
      return await work(invocation);
    } finally {
      close();
    }
  }

  /** @param onOutput takes the command's standard output instead of the terminal @returns its exit code */
  run(
    words: readonly string[],
    onOutput?: (text: string) => void,
    onTransientError?: (what: string) => void,
  ): Promise<number> {
    const { environment } = this.#outer;
    const { timeout, tls, output, ...options } = this.#targetOptions();
    const flags = [
      ...PASSED_ON.flatMap((name) =>
        options[name] === undefined ? [] : [`--${name}`, options[name]],
      ),
      ...(tls === true ? ['--tls'] : []),
      ...(timeout === undefined ? [] : ['--timeout', `${timeout}ms`]),
      ...(words.includes('-o') ? [] : ['-o', output]),
    ];
    const { stdout } = environment;
    return this.#runCli([...words, ...flags], {
      ...environment,
      onTransientError,
      changesMade: this.#outer.changesMade,
      stdout: onOutput === undefined ? stdout : { ...stdout, write: onOutput },
    });
  }

  #targetOptions(): GlobalOptions {
    const { namesrv: _, credentials = this.keyPath, ...options } = this.#options;
    const { context } = this;
    const authority = context === null ? this.directory?.authority : undefined;
    return {
      ...(authority && {
        ca: authority.trustPath,
        credentials: authority.issuedPath(ADMINISTRATOR),
      }),
      ...options,
      ...(context === null ? { namesrv: this.nameServers.join() } : { context: context.name }),
      ...(credentials !== undefined && { credentials }),
    };
  }
}
