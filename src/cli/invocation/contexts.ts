/**
 * Named clusters, stored in `~/.config/mq-raft/contexts.json`. The file is rewritten whole, so unknown fields from a
 * later version are refused rather than dropped.
 */

import { API_VERSION } from '../output/json.ts';
import { CliError } from './cli-error.ts';
import { parsedJson } from './dev-record.ts';
import type { CliEnvironment, TlsChoice } from './environment.ts';
import { CLI_EXIT } from './exit-codes.ts';

export interface Context {
  readonly name: string;
  readonly kind: 'nameServers' | 'endpoints';
  readonly addresses: readonly string[];
  /** Destructive commands ask for confirmation even with --yes. */
  readonly isProtected: boolean;
  /** null: plain text. */
  readonly tls: TlsChoice | null;
  /** Path of a credentials file; null: anonymous. */
  readonly credentials: string | null;
}

export interface Contexts {
  /** null: none is in use. */
  readonly current: string | null;
  /** The contexts, sorted by name. */
  readonly contexts: readonly Context[];
}

type World = Pick<CliEnvironment, 'files' | 'configDirectory'>;

const NO_CONTEXTS: Contexts = { current: null, contexts: [] };
const FILE_MODE = 0o600;

function contextsPath({ configDirectory }: World): string {
  return `${configDirectory}/contexts.json`;
}

export function readContexts(world: World): Contexts {
  const path = contextsPath(world);
  const text = world.files.read(path);
  if (text === null) return NO_CONTEXTS;
  const contexts = parseContexts(text);
  if (typeof contexts !== 'string') return contexts;
  throw new CliError({
    exit: CLI_EXIT.failure,
    what: `${path} is not a valid contexts file`,
    why: contexts,
    todo: 'fix it, or remove it and add the contexts again',
  });
}

export function writeContexts(world: World, { current, contexts }: Contexts): void {
  const clusters = contexts
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map((context) => [context.name, contextFields(context)]);
  const value = { apiVersion: API_VERSION, current, contexts: Object.fromEntries(clusters) };
  world.files.write(contextsPath(world), `${JSON.stringify(value, null, 2)}\n`, FILE_MODE);
}

/** Adds or replaces a context. The first one becomes the current context. @returns whether it is the current one */
export function putContext(world: World, context: Context): boolean {
  const { current, contexts } = readContexts(world);
  const others = contexts.filter(({ name }) => name !== context.name);
  writeContexts(world, { current: current ?? context.name, contexts: [...others, context] });
  return current === null || current === context.name;
}

export function contextNamed(world: World, name: string): Context {
  const { contexts } = readContexts(world);
  const found = contexts.find((each) => each.name === name);
  if (found !== undefined) return found;
  const names = contexts.map((each) => each.name).join(', ');
  throw new CliError({
    exit: CLI_EXIT.notFound,
    what: `There is no context ${name}`,
    why: names === '' ? `${contextsPath(world)} has none` : `there are ${names}`,
    todo: `mq-raft context add ${name} --namesrv host:port,...`,
  });
}

/** The stored form. Unused TLS and credentials fields are omitted. */
export function contextFields(context: Context): object {
  const { kind, addresses, isProtected, tls, credentials } = context;
  const secured = tls === null ? {} : { tls: true, ca: tls.caPath };
  const signed = credentials === null ? {} : { credentials };
  return { [kind]: addresses, protected: isProtected, ...secured, ...signed };
}

/** @returns the contexts, or a description of the syntax error */
function parseContexts(text: string): Contexts | string {
  const value = parsedJson(text);
  if (!isRecord(value)) return 'it is not a valid JSON object';
  const { apiVersion = API_VERSION, current = null, contexts } = value;
  if (apiVersion !== API_VERSION) return `"apiVersion" must be "${API_VERSION}"`;
  if (!(current === null || typeof current === 'string'))
    return '"current" must be the name of a context';
  if (!isRecord(contexts)) return '"contexts" must be an object with an entry for each name';
  const parsed: Context[] = [];
  for (const [name, each] of Object.entries(contexts)) {
    const context = parseContext(name, each);
    if (context === null) return `context ${name} must be like ${ENTRY_FORM}`;
    parsed.push(context);
  }
  return { current, contexts: parsed };
}

const ENTRY_FORM =
  '{"nameServers": ["host:9876"]} or {"endpoints": ["host:10912"]}; optional are "protected" and "tls" (true or false) and paths such as "ca" and "credentials"';

function parseContext(name: string, value: unknown): Context | null {
  if (!isRecord(value)) return null;
  const {
    nameServers,
    endpoints,
    protected: isProtected = false,
    tls = false,
    ca = null,
    credentials = null,
    ...others
  } = value;
  if (Object.keys(others).length > 0 || typeof isProtected !== 'boolean') return null;
  if (typeof tls !== 'boolean' || !(ca === null || typeof ca === 'string')) return null;
  if (!(credentials === null || typeof credentials === 'string')) return null;
  const kind = nameServers === undefined ? 'endpoints' : 'nameServers';
  const addresses = nameServers ?? endpoints;
  const isList = Array.isArray(addresses) && addresses.every((each) => typeof each === 'string');
  if (!isList) return null;
  return { name, kind, addresses, isProtected, tls: tls ? { caPath: ca } : null, credentials };
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
