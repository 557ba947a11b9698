/**
 * The tree is the architecture: this test reads every import under src/ and fails on one that goes
 * up, sideways, into the world from a pure layer, or round in a circle (docs/ARCHITECTURE.md). Circles are
 * also refused in tools/ and bench/.
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path';
import { test } from 'node:test';

const COMMON = ['base', 'io', 'protocol', 'rpc'];
const SERVER = [...COMMON, 'raft', 'store', 'replica', 'client'];
/** Folder -> folders it may import besides itself. */
const MAY_IMPORT: Readonly<Record<string, readonly string[]>> = {
  base: [],
  io: ['base'],
  raft: ['base'],
  protocol: ['base', 'raft'],
  rpc: ['base', 'io', 'protocol'],
  store: ['base', 'io', 'raft', 'protocol'],
  replica: [...COMMON, 'raft', 'store'],
  client: COMMON,
  namesrv: COMMON,
  // It runs in browsers, so it imports only what needs no Node.
  page: ['base', 'protocol', 'client'],
  // The three rooms of the broker meet only in the requests that `common` and `protocol` declare.
  'broker/common': [...COMMON, 'client'],
  'broker/front': [...COMMON, 'client', 'page', 'broker/common'],
  'broker/cluster': [...COMMON, 'raft', 'replica', 'client', 'broker/common'],
  'broker/group': [...SERVER, 'broker/common'],
  config: ['base', 'raft', 'protocol'],
  cli: [...COMMON, 'raft', 'config', 'store', 'client'],
  node: [
    ...SERVER,
    'config',
    'namesrv',
    'cli',
    'broker/common',
    'broker/front',
    'broker/cluster',
    'broker/group',
  ],
  bin: [...COMMON, 'client', 'node'],
};

/** The wings of a broker group, lowest first. The two files beside them assemble the group, and are above all. */
const WINGS = [
  'core',
  'messaging',
  'topology',
  'recovery',
  'admin',
  'broker-setup.ts',
  'broker.ts',
];

const WORLD_MODULES = [
  'fs',
  'fs/promises',
  'net',
  'tls',
  'http',
  'https',
  'worker_threads',
  'child_process',
  'os',
];
/** Who may touch the world directly, and with what. */
const WORLD_EXCEPTIONS: Readonly<Record<string, readonly string[]>> = {
  'src/broker/front/http/': ['http', 'net'],
  'src/broker/front/classic/': ['net'],
  'src/broker/front/grpc/plain-text-refusals.ts': ['net'],
  'src/broker/front/grpc/port.ts': ['net'],
  'src/io/grpc-server.ts': ['net'],
  'src/io/tcp-listener.ts': ['net'],
  'src/rpc/framed/': ['net'],
  'src/rpc/http2-sockets.ts': ['net'],
  'src/rpc/proxy-acceptor.ts': ['net'],
  // BlockList, isIP and SocketAddress only compute.
  'src/protocol/proxy-header.ts': ['net'],
  'src/protocol/security/address-range.ts': ['net'],
};

interface Import {
  readonly from: string;
  readonly specifier: string;
}

function sourceFiles(folder: string): string[] {
  return readdirSync(folder).flatMap((name) => {
    const path = join(folder, name);
    if (statSync(path).isDirectory()) return sourceFiles(path);
    return /\.(tsx?|mjs)$/.test(name) && !name.endsWith('.test.ts') ? [path] : [];
  });
}

function importsOf(path: string): Import[] {
  return importsIn(path, readFileSync(path, 'utf8'));
}

function importsIn(path: string, text: string): Import[] {
  const pattern = /(?:^import |^(?:import|export)\s[^;'"]*?\bfrom |\bimport\()['"]([^'"]+)['"]/gm;
  return [...text.matchAll(pattern)].map((match) => ({
    from: path,
    specifier: match[1]!,
  }));
}

const layerOf = (path: string): string => /^src\/((?:broker\/)?[^/]+)/.exec(path)![1]!;
const resolved = ({ from, specifier }: Import): string => normalize(join(dirname(from), specifier));
const isLocal = ({ specifier }: Import): boolean => specifier.startsWith('.');

const all = sourceFiles('src').flatMap(importsOf);

test('imports go downward only', () => {
  const upward = all
    .filter(isLocal)
    .filter((item) => {
      const [own, target] = [layerOf(item.from), layerOf(resolved(item))];
      return own !== target && !MAY_IMPORT[own]?.includes(target);
    })
    .map(({ from, specifier }) => `${from} imports ${specifier}`);
  deepEqual(upward, []);
});

test('every file of src has a place in the layers', () => {
  const unknown = sourceFiles('src').filter((path) => MAY_IMPORT[layerOf(path)] === undefined);
  deepEqual(unknown, []);
});

test('a wing of a broker group imports only the wings below it', () => {
  deepEqual(readdirSync('src/broker/group').sort(), WINGS.toSorted());
  const heightOf = (path: string) =>
    WINGS.indexOf(/^src\/broker\/group\/([^/]+)/.exec(path)?.[1] ?? '');
  const upward = all
    .filter((item) => isLocal(item) && heightOf(item.from) >= 0)
    .filter((item) => heightOf(resolved(item)) > heightOf(item.from))
    .map(({ from, specifier }) => `${from} imports ${specifier}`);
  deepEqual(upward, []);
});

test('only node and bin import io/node', () => {
  const offenders = all
    .filter((item) => isLocal(item) && resolved(item).startsWith('src/io/node/'))
    .filter(({ from }) => !from.startsWith('src/io/node/') && !/^src\/(bin|node)\//.test(from))
    .map(({ from, specifier }) => `${from} imports ${specifier}`);
  deepEqual(offenders, []);
});

test('the world is touched in io/node, node and bin only', () => {
  const offenders = all
    .filter(({ specifier }) => WORLD_MODULES.includes(specifier.replace(/^node:/, '')))
    .filter(({ from, specifier }) => {
      if (from.startsWith('src/io/node/') || /^src\/(bin|node)\//.test(from)) return false;
      const exception = Object.entries(WORLD_EXCEPTIONS).find(([prefix]) =>
        from.startsWith(prefix),
      );
      return !exception?.[1].includes(specifier.replace(/^node:/, ''));
    })
    .map(({ from, specifier }) => `${from} imports ${specifier}`);
  deepEqual(offenders, []);
});

test('raft is pure: no clock, disk, network, promise or chance', () => {
  const forbidden =
    /\b(Date|setTimeout|setInterval|setImmediate|queueMicrotask|Promise|process|performance|Buffer|crypto|async|await)\b|Math\.random|['"]node:/;
  const offenders = sourceFiles('src/raft').flatMap((path) =>
    withoutComments(readFileSync(path, 'utf8'))
      .split('\n')
      .flatMap((line, at) => (forbidden.test(line) ? [`${path}:${at + 1}: ${line.trim()}`] : [])),
  );
  deepEqual(offenders, []);
});

test('the HTTP/2 transport is pure: it imports only base, and has no clock, promise or chance', () => {
  const forbidden =
    /\b(Date|setTimeout|setInterval|setImmediate|queueMicrotask|Promise|performance|async|await)\b|from '(?!\.\/|\.\.\/\.\.\/base\/)/;
  const offenders = sourceFiles('src/rpc/http2').filter((path) =>
    forbidden.test(withoutComments(readFileSync(path, 'utf8'))),
  );
  deepEqual(offenders, []);
});

test('no folder has a cycle among its files and subfolders, not even through types', () => {
  const imports = [...all, ...['tools', 'bench'].flatMap(sourceFiles).flatMap(importsOf)];
  equal(firstCycle(siblingEdges(imports.filter(isLocal))), null);
});

test('bin has only the entry points of the package', () => {
  const { bin, exports } = JSON.parse(readFileSync('package.json', 'utf8'));
  const published = JSON.stringify([bin, exports]);
  deepEqual(
    sourceFiles('src/bin').filter(
      (path) => !published.includes(`dist/${path.replace(/ts$/, 'js')}`),
    ),
    [],
  );
});

/** Counts each import for the two entries of the lowest folder that has both its ends. */
function siblingEdges(imports: readonly Import[]): ReadonlyMap<string, readonly string[]> {
  const edges = new Map<string, string[]>();
  for (const item of imports) {
    const [from, to] = [item.from.split('/'), resolved(item).split('/')];
    const depth = from.findIndex((name, at) => name !== to[at]) + 1;
    const sibling = from.slice(0, depth).join('/');
    edges.set(sibling, [...(edges.get(sibling) ?? []), to.slice(0, depth).join('/')]);
  }
  return edges;
}

/** Blanks comments but keeps line numbers. */
function withoutComments(text: string): string {
  return text
    .replace(/\/\*[\s\S]*?\*\//g, (comment) => comment.replace(/[^\n]/g, ' '))
    .replace(/\/\/.*$/gm, '');
}

function firstCycle(edges: ReadonlyMap<string, readonly string[]>): string | null {
  const done = new Set<string>();
  const path: string[] = [];
  function visit(node: string): string | null {
    if (path.includes(node)) return [...path.slice(path.indexOf(node)), node].join(' -> ');
    if (done.has(node)) return null;
    path.push(node);
    for (const next of edges.get(node) ?? []) {
      const cycle = visit(next);
      if (cycle !== null) return cycle;
    }
    path.pop();
    done.add(node);
    return null;
  }
  for (const node of edges.keys()) {
    const cycle = visit(node);
    if (cycle !== null) return cycle;
  }
  return null;
}

test('the cycle finder finds two folders that import each other through different files', () => {
  const imports = [
    { from: 'src/a/b/one.ts', specifier: '../c/two.ts' },
    { from: 'src/a/c/three.ts', specifier: '../b/four.ts' },
  ];
  equal(firstCycle(siblingEdges(imports)), 'src/a/b -> src/a/c -> src/a/b');
});

test('the cycle finder follows types, re-exports and dynamic imports through the views of the page', () => {
  const imports = [
    ...importsIn('src/page/a.tsx', "import type {\n  B,\n} from './views/b.tsx';"),
    ...importsIn('src/page/views/b.tsx', "export * from '../c.ts';"),
    ...importsIn('src/page/c.ts', "const a = await import('./a.tsx');"),
  ];
  const cycle = 'src/page/a.tsx -> src/page/views -> src/page/c.ts -> src/page/a.tsx';
  equal(firstCycle(siblingEdges(imports)), cycle);
  ok(all.some(({ from }) => from === 'src/page/main.tsx'));
});
