/** A cluster file means what it meant to the release: one as people write it, and the same as the release exports it. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { parseClusterFile } from '../../src/cli/cluster/file/parse.ts';
import { OBSOLETE_SETTING } from '../../src/protocol/cluster-settings.ts';
import { fixture, knownPart } from './fixtures.ts';
import { RELEASES } from './releases.ts';

interface Reading {
  readonly text: string;
  readonly file: { readonly settings: readonly { readonly key: string }[] };
}

for (const release of RELEASES.filter(({ level }) => level >= 4)) {
  test(`the cluster files of ${release.version} are read as they were`, () => {
    for (const { text, file } of fixture<readonly Reading[]>(release, 'cluster-files')) {
      const parsed = parseClusterFile(text);
      ok('file' in parsed, JSON.stringify(parsed));
      const settings = file.settings.filter(({ key }) => key !== OBSOLETE_SETTING.key);
      deepEqual(knownPart(parsed.file, { ...file, settings }), { ...file, settings });
      equal(parsed.file.obsoleteLine !== undefined, settings.length < file.settings.length);
    }
  });
}
