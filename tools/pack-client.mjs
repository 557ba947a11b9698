// Packs the client alone, as mq-raft-client-VERSION.tgz in the folder that the argument names. Run build.mjs first.
//
// Its libraries are bundled: installed, they would take many times the space, and the client changes a global setting of
// protobufjs. ES modules import the one CommonJS file, so that both kinds of program see the same classes.
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { build } from 'esbuild';
import { writeNotices } from './bill-of-materials.mjs';
import { writeDeclarations } from './declarations.mjs';

const ENTRY = 'src/bin/library.ts';
const { engines, license, version } = JSON.parse(readFileSync('package.json', 'utf8'));
const manifest = {
  name: 'mq-raft-client',
  version,
  description: 'The Node.js client of mq-raft, which also works with RocketMQ 5',
  license,
  engines,
  type: 'commonjs',
  main: './index.js',
  types: './index.d.ts',
  exports: {
    '.': { import: './index.mjs', require: './index.js' },
    './package.json': './package.json',
  },
};

/** A module loads a rarely needed package through `createRequire`, which esbuild does not follow. */
const lazyPackages = {
  name: 'lazy-packages',
  setup: ({ onLoad }) =>
    onLoad({ filter: /\.ts$/ }, ({ path }) => ({
      contents: readFileSync(path, 'utf8').replaceAll(
        "createRequire(import.meta.url)('",
        "require('",
      ),
      loader: 'ts',
    })),
};

const folder = mkdtempSync(join(tmpdir(), 'mq-raft-client-'));
const write = (name, text) => writeFileSync(join(folder, name), `${text}\n`);
try {
  const { metafile } = await build({
    entryPoints: [ENTRY],
    outfile: join(folder, 'index.js'),
    bundle: true,
    platform: 'node',
    target: 'node20.19',
    format: 'cjs',
    // grpc-js needs its loader only for the channelz and ORCA services, and the client computes no checksum of ours.
    external: ['@grpc/proto-loader', '@node-rs/crc32'],
    plugins: [lazyPackages],
    logOverride: { 'empty-import-meta': 'error' },
    legalComments: 'none',
    logLevel: 'warning',
    metafile: true,
  });
  const names = Object.keys(createRequire(import.meta.url)(join(folder, 'index.js')));
  write(
    'index.mjs',
    `import client from './index.js';\nexport const { ${names.join(', ')} } = client;`,
  );
  writeDeclarations([ENTRY], folder);
  write('index.d.ts', `export * from './${ENTRY.replace(/\.ts$/, '.js')}';`);
  write('index.d.mts', "export * from './index.js';");
  write('package.json', JSON.stringify(manifest, null, 2));
  writeNotices(folder, { 'index.js': Object.keys(metafile.inputs) });
  copyFileSync('LICENSE', join(folder, 'LICENSE'));
  const destination = resolve(process.argv[2] ?? '.');
  execFileSync('npm', ['pack', '--silent', '--pack-destination', destination], {
    cwd: folder,
    stdio: 'inherit',
  });
} finally {
  rmSync(folder, { recursive: true, force: true });
}
