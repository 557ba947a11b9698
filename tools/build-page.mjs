// Makes the page that brokers serve: src/page in one script and one style sheet, beside the program.
import { copyFileSync, mkdirSync } from 'node:fs';
import { build } from 'esbuild';

const target = 'dist/src/page';
mkdirSync(target, { recursive: true });
const { metafile } = await build({
  entryPoints: { page: 'src/page/main.tsx', style: 'src/page/page.css' },
  entryNames: 'page',
  outdir: target,
  bundle: true,
  minify: true,
  metafile: true,
  format: 'esm',
  target: 'es2022',
  jsx: 'automatic',
  jsxImportSource: 'preact',
  // Keeps the licences of the bundled packages.
  legalComments: 'inline',
  logLevel: 'warning',
});
for (const name of ['index.html', 'icon.svg'])
  copyFileSync(`src/page/${name}`, `${target}/${name}`);

/** For each file of the page, the paths of the files that are bundled in it. */
export const PAGE_INPUTS = Object.fromEntries(
  Object.entries(metafile.outputs).map(([file, { inputs }]) => [file, Object.keys(inputs)]),
);
