import { equal, match } from 'node:assert/strict';
import type { IncomingMessage } from 'node:http';
import { test } from 'node:test';
import { type Right, refusalOf, TOKEN_HEADER } from './callers.ts';

const ACCEPTOR = { isGuarded: false, token: 'secret', hostNames: ['n1.shop.example'] };
const OWN = { host: '127.0.0.1:9910', [TOKEN_HEADER]: 'secret' };

interface Case {
  readonly what: string;
  readonly right: Right;
  readonly headers: Readonly<Record<string, string>>;
  readonly from?: string;
  /** The caller has signed in. */
  readonly isGuarded?: boolean;
  /** null: the caller may. */
  readonly refusal: RegExp | null;
}

const elsewhere = '10.0.0.7';
const CASES: readonly Case[] = [
  { what: 'the page itself', right: 'change', headers: OWN, refusal: null },
  {
    what: 'localhost',
    right: 'change',
    headers: { ...OWN, host: 'localhost:9910' },
    refusal: null,
  },
  {
    what: 'IPv6',
    right: 'change',
    headers: { ...OWN, host: '[::1]:9910' },
    from: '::1',
    refusal: null,
  },
  {
    what: 'its own origin',
    right: 'change',
    refusal: null,
    headers: { ...OWN, origin: 'http://127.0.0.1:9910', 'sec-fetch-site': 'same-origin' },
  },
  {
    what: 'another site',
    right: 'look',
    refusal: /Cross-origin/,
    headers: { ...OWN, origin: 'http://shop.example' },
  },
  {
    what: 'another port of this machine',
    right: 'change',
    refusal: /Cross-origin/,
    headers: { ...OWN, origin: 'http://127.0.0.1:3000' },
  },
  {
    what: 'another site without an origin',
    right: 'look',
    refusal: /Cross-origin/,
    headers: { ...OWN, 'sec-fetch-site': 'cross-site' },
  },
  {
    what: 'a site whose name leads here',
    right: 'look',
    refusal: /not known as other.example/,
    headers: { ...OWN, host: 'other.example:9910', origin: 'http://other.example:9910' },
  },
  {
    what: 'the advertised name',
    right: 'look',
    refusal: null,
    from: elsewhere,
    headers: { host: 'n1.shop.example:9910' },
  },
  { what: 'a look from elsewhere', right: 'look', headers: OWN, from: elsewhere, refusal: null },
  {
    what: 'a change from elsewhere',
    right: 'change',
    headers: OWN,
    from: elsewhere,
    refusal: /on the machine of the broker/,
  },
  {
    what: 'a change from elsewhere by a user who has signed in',
    right: 'change',
    headers: OWN,
    from: elsewhere,
    isGuarded: true,
    refusal: null,
  },
  {
    what: 'another site in the browser of such a user',
    right: 'change',
    isGuarded: true,
    headers: { ...OWN, origin: 'http://shop.example' },
    refusal: /Cross-origin/,
  },
  {
    what: 'a change through a proxy here',
    right: 'change',
    headers: { ...OWN, 'x-forwarded-for': elsewhere },
    refusal: /on the machine of the broker/,
  },
  {
    what: 'a change without the token',
    right: 'change',
    refusal: /has restarted since this page was loaded/,
    headers: { host: OWN.host },
  },
  {
    what: 'a change with an old token',
    right: 'change',
    refusal: /has restarted since this page was loaded/,
    headers: { ...OWN, [TOKEN_HEADER]: 'secreT' },
  },
];

for (const { from = '127.0.0.1', headers, isGuarded = false, refusal, right, what } of CASES) {
  test(`${what}: ${refusal === null ? 'may' : 'may not'} ${right}`, () => {
    const request = { headers, socket: { remoteAddress: from } } as IncomingMessage;
    const why = refusalOf(request, right, { ...ACCEPTOR, isGuarded });
    if (refusal === null) equal(why, null);
    else match(why?.message ?? '', refusal);
  });
}
