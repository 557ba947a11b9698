/** The bill of materials and the licence texts of the built programs, against what their sources import. */
import { deepEqual, match, ok } from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { build } from 'esbuild';

interface Component {
  readonly name: string;
  readonly version: string;
  readonly licenses: readonly { readonly expression?: string }[];
  readonly properties: readonly { readonly name: string; readonly value: string }[];
}

const FOLDER = 'dist/src/bundles';
const PACKAGE = /.*node_modules\/(?:@[^/]+\/)?[^/]+/;
const read = (path: string) => readFileSync(path, 'utf8');
const components: readonly Component[] = JSON.parse(read(`${FOLDER}/bom.cdx.json`)).components;
const having = (property: string) =>
  components.filter(({ properties }) => properties.some(({ name }) => name === property));
const idOf = ({ name, version }: Component) => `${name} ${version}`;

test('every package that leaves bytes in a program or the page is listed as bundled, and no other', async () => {
  const threads = readdirSync('dist/src', { encoding: 'utf8', recursive: true })
    .filter((path) => path.endsWith('.cjs') && !path.startsWith('bundles/'))
    .map((path) => `src/${path.replace(/cjs$/, 'ts')}`);
  const programs = ['mq-raft', 'broker', 'namesrv'].map((name) => `src/bin/${name}.ts`);
  const { metafile } = await build({
    entryPoints: [...programs, ...threads, 'src/page/main.tsx'],
    bundle: true,
    platform: 'node',
    format: 'esm',
    mainFields: ['module', 'main'],
    jsx: 'automatic',
    jsxImportSource: 'preact',
    external: ['@grpc/proto-loader', '@node-rs/crc32', 'msgpackr-extract'],
    plugins: [
      {
        name: 'lazy packages',
        setup: ({ onLoad }) =>
          onLoad({ filter: /\.ts$/ }, ({ path }) => ({
            contents: read(path).replaceAll("createRequire(import.meta.url)('", "require('"),
            loader: 'ts',
          })),
      },
    ],
    outdir: 'unwritten',
    write: false,
    metafile: true,
    logLevel: 'error',
  });
  const folders = Object.values(metafile.outputs)
    .flatMap(({ inputs }) => Object.entries(inputs))
    .flatMap(([path, { bytesInOutput }]) => (bytesInOutput > 0 && PACKAGE.exec(path)?.[0]) || []);
  const found = [...new Set(folders)].map((each) => idOf(JSON.parse(read(`${each}/package.json`))));
  deepEqual(having('mq-raft:bundled-in').map(idOf).sort(), [...new Set(found)].sort());
});

test('every dependency that npm installs is listed, and every component names its licence', () => {
  const { dependencies, optionalDependencies } = JSON.parse(read('package.json'));
  const installed = having('mq-raft:installed').map(({ name }) => name);
  for (const name of Object.keys({ ...dependencies, ...optionalDependencies }))
    ok(installed.includes(name), name);
  deepEqual(components.filter(({ licenses }) => !licenses[0]?.expression).map(idOf), []);
});

test('every bundled package has its licence text', () => {
  const notices = read(`${FOLDER}/THIRD-PARTY-NOTICES.txt`).split(/^==== /m);
  for (const id of having('mq-raft:bundled-in').map(idOf)) {
    const text = notices.find((notice) => notice.startsWith(`${id} `)) ?? '';
    match(text.replace(/\s+/g, ' '), /["“'*]AS IS["”'*]/i, id);
  }
});
