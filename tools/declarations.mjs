// The type declarations of the libraries. What is marked as internal is left out, and with it the types of dependencies.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

/** Writes the declarations of the sources, and of all that those import. */
export function writeDeclarations(sources, target) {
  const all = mkdtempSync(join(tmpdir(), 'mq-raft-types-'));
  const keep = (source) => {
    const path = source.replace(/\.ts$/, '.d.ts');
    if (existsSync(join(target, path))) return;
    const text = readFileSync(join(all, path), 'utf8');
    mkdirSync(dirname(join(target, path)), { recursive: true });
    writeFileSync(join(target, path), text);
    for (const [, other] of text.matchAll(/from '(\.[^']+)'/g)) keep(join(dirname(source), other));
  };
  try {
    const args = [
      'node_modules/typescript/bin/tsc',
      '-p',
      'tsconfig.package.json',
      '--outDir',
      all,
    ];
    // Standard output belongs to npm: `npm pack --json` writes its answer there.
    execFileSync(process.execPath, args, { stdio: ['ignore', 2, 2] });
    for (const source of sources) keep(source);
  } finally {
    rmSync(all, { recursive: true, force: true });
  }
}
