/** Shrunk scripts that once failed, kept as files. */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Violation } from './model/facts.ts';
import type { AnyScript } from './run.ts';

/** Beside the sources: files are written from the project's root and committed. */
const FOLDER = 'test/law/regressions';

export interface Regression {
  /** What failed when it was found. */
  readonly violation: Violation['kind'];
  /** The cause, once it is known. */
  readonly note: string;
  readonly script: AnyScript;
}

/** @returns the path */
export function writeRegression(regression: Regression, folder = FOLDER): string {
  mkdirSync(folder, { recursive: true });
  const path = join(folder, `${regression.violation}-${regression.script.seed}.json`);
  writeFileSync(path, `${JSON.stringify(regression, null, 2)}\n`);
  return path;
}

/** @param state `open`: the cause is known, and not mended yet */
export function regressionPaths(state: 'mended' | 'open'): readonly string[] {
  const folder = state === 'open' ? join(FOLDER, 'open') : FOLDER;
  // Git keeps no empty folder.
  if (state === 'open' && !existsSync(folder)) return [];
  return readdirSync(folder).flatMap((name) => (name.endsWith('.json') ? join(folder, name) : []));
}

/** A file of our own making: its shape is what `writeRegression` wrote. */
export function readRegression(path: string): Regression {
  return JSON.parse(readFileSync(path, 'utf8')) as Regression;
}
