import { deepEqual } from 'node:assert/strict';
import { createSecretKey } from 'node:crypto';
import { test } from 'node:test';
import {
  AUTHORIZATION_HEADER,
  DATE_HEADER,
  signatureOfHeaders,
  signedHeaders,
} from './signature.ts';

test('a retry of the Go client is judged by its first signature and its first date', () => {
  const [first, second] = [0, 5_000].map((atMs) =>
    signedHeaders({ user: 'app', secret: 'right' }, atMs),
  );
  const dates = `${first![DATE_HEADER]}, ${second![DATE_HEADER]}`;
  const signature = signatureOfHeaders(first![AUTHORIZATION_HEADER]!, dates);
  const accepts = (secret: string) => signature?.isMadeWith(createSecretKey(Buffer.from(secret)));
  deepEqual([accepts('right'), accepts('wrong')], [true, false]);
});
