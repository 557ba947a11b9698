// Replaces each compiled program by a launcher and a bundle of its modules and dependencies (docs/adr/0013).
import { chmodSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join, relative, resolve } from 'node:path';
import { build, transform } from 'esbuild';
import { COMMON_FLAG, NODE_24_FLAG } from '../dist/src/node/process/broker-flags.js';
import { writeBillOfMaterials } from './bill-of-materials.mjs';
import { PAGE_INPUTS } from './build-page.mjs';

const target = 'dist/src/bundles';
const manifestOf = (folder) => JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
const { bin, dependencies } = manifestOf('.');
const common = { bundle: true, platform: 'node', target: 'node20.19', logLevel: 'warning' };

/** Brokers start these threads, and Node starts one sooner from a single CommonJS file. */
const THREADS = [
  'src/io/node/disk/disk-worker',
  'src/io/node/process/process-watchdog-thread',
  'src/node/broker/expander-thread',
];

/** Node defines these globals as getters, which V8 calls at each use. */
const GLOBALS = 'const{Buffer,process}=globalThis;';

function withThreadBundles(source) {
  const names = THREADS.map((thread) => basename(thread)).join('|');
  return source.replace(new RegExp(`new URL\\('\\./(${names})\\.js'`, 'g'), "new URL('./$1.cjs'");
}

/** @returns its path, and those of the bundled files */
async function writeThreadBundle(thread) {
  const { metafile, outputFiles } = await build({
    ...common,
    entryPoints: [`${thread}.ts`],
    format: 'cjs',
    banner: {
      js: `"use strict";${GLOBALS}const moduleUrl=require("node:url").pathToFileURL(__filename).href;`,
    },
    define: { 'import.meta.url': 'moduleUrl' },
    metafile: true,
    write: false,
  });
  writeFileSync(`dist/${thread}.cjs`, await withConstants(outputFiles[0].text));
  return [`dist/${thread}.cjs`, inputsOf(metafile)];
}

/** A package that is imported but unused leaves no bytes. */
function inputsOf({ outputs }) {
  const inputs = Object.values(outputs).flatMap((output) => Object.entries(output.inputs));
  return inputs.flatMap(([path, { bytesInOutput }]) => (bytesInOutput > 0 ? path : []));
}

/** esbuild bundles the package of a plain `require` and still runs it only when that call is reached. */
function withLazyPackages(source) {
  return source.replace(/createRequire\(import\.meta\.url\)\('(?!node:)/g, "require('");
}

function withModuleUrl(path, pathExpression) {
  const url = `bundleRequire('node:url').pathToFileURL(${pathExpression}).href`;
  return withLazyPackages(readFileSync(path, 'utf8')).replaceAll('import.meta.url', url);
}

/** A module finds worker scripts and assets from its own compiled file, not from the bundle. */
const keepModuleUrls = {
  name: 'keep-module-urls',
  setup: ({ onLoad }) =>
    onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const compiled = JSON.stringify(`/../${relative('src', path).replace(/\.ts$/, '.js')}`);
      const contents = withModuleUrl(path, `__dirname + ${compiled}`).replace(/^#!.*/, '');
      return { contents: withThreadBundles(contents), loader: 'ts' };
    }),
};

/** The JavaScript of lmdb is bundled and loads the addon of the installed package, so their versions must match. */
const installedLmdbAddon = {
  name: 'installed-lmdb-addon',
  setup: ({ onLoad }) => {
    if (dependencies.lmdb !== manifestOf('node_modules/lmdb').version) {
      throw new Error('package.json must name the exact version of lmdb that is installed');
    }
    onLoad({ filter: /node_modules\/lmdb\/[^/]+\.js$/ }, ({ path }) => ({
      contents: withModuleUrl(path, 'bundleRequire.resolve("lmdb")'),
    }));
  },
};

/** Libraries that few runs need. The AWS SDK is as large as a third of the command line. */
const SEPARATE = [
  'src/io/node/s3/aws-sdk.ts',
  'src/io/node/oidc/oidc-libraries.ts',
  'src/io/x509-libraries.ts',
];
const bundleOf = (source) => `${basename(source, '.ts')}.cjs`;
const separateLibraries = {
  name: 'separate-libraries',
  setup: ({ onResolve }) => {
    for (const source of SEPARATE) {
      const filter = new RegExp(`/${basename(source, '.ts')}\\.[jt]s$`);
      onResolve({ filter }, () => ({ path: `./${bundleOf(source)}`, external: true }));
    }
  },
};

/** @returns its path, and those of the bundled files */
async function writeLibraries(source) {
  const outfile = join(target, bundleOf(source));
  const { metafile } = await build({
    ...common,
    entryPoints: [source],
    format: 'cjs',
    mainFields: ['module', 'main'],
    minifyWhitespace: true,
    legalComments: 'none',
    metafile: true,
    outfile,
  });
  return [outfile, inputsOf(metafile)];
}

/** @returns its path, and those of the bundled files */
async function writeBundle(name) {
  const { metafile, outputFiles } = await build({
    ...common,
    entryPoints: [`src/bin/${name}`.replace(/\.js$/, '.ts')],
    format: 'cjs',
    // grpc-js needs its loader only for the channelz and ORCA services, which no program offers.
    // The addon of crc32 is loaded from the installed package.
    external: ['@grpc/proto-loader', '@node-rs/crc32'],
    // Values in LMDB are plain bytes, so msgpackr can do without its own addon.
    alias: { msgpackr: resolve('node_modules/msgpackr/index.js') },
    supported: { 'dynamic-import': false },
    legalComments: 'none',
    metafile: true,
    write: false,
    plugins: [keepModuleUrls, installedLmdbAddon, separateLibraries],
  });
  const { code } = await transform(await withConstants(outputFiles[0].text), {
    target: common.target,
    // Some modules declare a `require` of their own.
    banner: `(function(require,__dirname){"use strict";const bundleRequire=require;${GLOBALS}`,
    footer: '})',
    // V8 keeps the source in memory. Names stay as they are, for stack traces and profiles.
    minifyWhitespace: true,
    minifySyntax: true,
    lineLimit: 200,
    logOverride: { 'assign-to-constant': 'error' },
  });
  writeFileSync(join(target, name), toAscii(code));
  return [join(target, name), inputsOf(metafile)];
}

/**
 * esbuild declares every top-level name with `var`, which V8 loads and checks at each use. It folds a `const` into the
 * machine code. The warnings of a trial tell which names are assigned again.
 */
async function withConstants(source) {
  const keeping = (variables) =>
    source.replace(/^var ([\w$]+) = /gm, (all, name) =>
      variables.has(name) ? all : `const ${name} = `,
    );
  const { warnings } = await transform(keeping(new Set()), { logLimit: 0 });
  const assignments = warnings.filter(({ id }) => id === 'assign-to-constant');
  return keeping(new Set(assignments.map(({ text }) => text.split('"')[1])));
}

/** One wide character would double the size of the source in memory. esbuild leaves them in regular expressions. */
function toAscii(text) {
  const escaped = (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return text.replace(/[\u0080-\uffff]/g, escaped);
}

/** The shell replaces itself with Node, which reads the second line as a string and a comment. BusyBox has no `env -S`. */
const BROKER_HEAD = `#!/bin/sh
':' //; case $(node -v) in v24.*) own=${NODE_24_FLAG};; *) own=;; esac; exec node $own ${COMMON_FLAG} "$0" "$@"`;

/** Uses `require`, because an `import` of a built-in module also loads all of its lazy parts. */
function writeLauncher(program) {
  const bundle = `../bundles/${basename(program)}`;
  const contents = `import { runBundle } from './code-cache.ts';
    runBundle(require.resolve('${bundle}'));`;
  const head = [
    program === bin['mq-raft-broker'] ? BROKER_HEAD : '#!/usr/bin/env node',
    "import { createRequire } from 'node:module';",
    'const require = createRequire(import.meta.url);',
  ];
  return build({
    ...common,
    stdin: { contents, resolveDir: 'src/node/process' },
    external: [bundle],
    format: 'cjs',
    banner: { js: head.join('\n') },
    outfile: program,
  });
}

rmSync(target, { recursive: true, force: true });
mkdirSync(target, { recursive: true });
const programs = Object.values(bin);
const bundles = await Promise.all([
  ...programs.map((program) => writeBundle(basename(program))),
  ...THREADS.map(writeThreadBundle),
  ...SEPARATE.map(writeLibraries),
]);
await Promise.all(programs.map(writeLauncher));
// `npx mq-raft` in the checkout relies on this.
for (const program of programs) chmodSync(program, 0o755);
writeBillOfMaterials(target, { ...PAGE_INPUTS, ...Object.fromEntries(bundles) });
