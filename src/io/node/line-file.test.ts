import { equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { openCountOf } from '../../../test/open-files.ts';
import { LineFile } from './line-file.ts';

test('a file that opens but cannot be cut is closed again', async () => {
  const countBefore = openCountOf('/dev/null');
  await rejects(LineFile.open('/dev/null'), { name: 'DiskError', code: 'EINVAL' });
  equal(openCountOf('/dev/null'), countBefore);
});
