/** The log of levels 1 to 5, continued with every command of level 6, and with what older commands do differently there. */
import { admin, message, topicPut } from './sample-commands.ts';
import type { SampleEntry } from './sample-entry.ts';
import { LEVEL_5_ENTRIES } from './sample-level-5.ts';

const NOW_MS = 5 * 86_400_000;

const reseal = (user: string, before: string) => ({
  kind: 'userSecretReseal',
  user,
  before,
  after: `${before} again`,
});

const keyRotation = [
  // The secret in use, the one before its rotation, one that was replaced meanwhile, and a deleted user's.
  () => [reseal('app', 'new'), reseal('app', 'sealed'), reseal('app', 'x'), reseal('brief', 'x')],
];

const setting = (key: string, value: string) => ({ kind: 'settingPut', key, value, topic: '' });

const settings = [
  () => [
    setting(`revoked:${'ab'.repeat(32)}`, `${NOW_MS} stolen`),
    setting('certificate:broker-a/a1', `${'cd'.repeat(32)} 0`),
    setting('oidc-issuer', 'https://sso.example.com/realms/staff'),
    { ...setting('once-ignored-properties', 'requestId,x-app-*'), topic: 'keyed' },
  ],
];

const staleFile = (group: string) => ({
  kind: 'staleFilePut',
  group,
  topic: 'news',
  clientId: 'member',
  queueId: 0,
  offset: 9,
});

const broadcasts = [
  () => [topicPut('news'), message('news', 0, { storeTimestampMs: NOW_MS })],
  () =>
    ['stays', 'leaves'].flatMap((group) => [
      { kind: 'groupPut', group, maxAttempts: 16, fifo: false, atMs: NOW_MS },
      { kind: 'subscriptionPut', group, topic: 'news', isBroadcasting: true, atMs: NOW_MS },
      { kind: 'offsetSave', group, topic: 'news', queueId: 0, queueOffset: 0, atMs: NOW_MS },
      staleFile(group),
    ]),
  // From level 6 on, a group that has only broadcast loses its offsets too.
  () => [{ kind: 'groupDelete', group: 'leaves', withOffsets: false }, staleFile('leaves')],
];

export const LEVEL_6_ENTRIES = [
  ...LEVEL_5_ENTRIES,
  () => [admin({ kind: 'setFeatureLevel', level: 6 })],
  ...[...keyRotation, ...settings, ...broadcasts],
  // The purge of this topic is still under way at the end.
  ...LEVEL_5_ENTRIES.slice(-1),
] as readonly SampleEntry[];
