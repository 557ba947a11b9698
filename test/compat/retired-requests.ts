/** What the release before declares but does not need at its highest level. The numbers stay reserved (docs/format/requests.md). */

/** Kinds of requests and of answers. */
export const RETIRED_KINDS: readonly string[] = [
  'sendEach',
  'sentEach',
  'frontRelays',
  'retryRedeliver',
  'retryRedelivered',
];

/** By kind of answer: a field, and the field of that. */
export const RETIRED_IN_ANSWERS: Readonly<Record<string, readonly (readonly [string, string])[]>> =
  {
    failOverStanding: [['standing', 'unrecorded']],
    planned: [['plan', 'settingsCheck']],
    refused: [['plan', 'settingsCheck']],
    changed: [
      ['plan', 'settingsCheck'],
      ['ticket', 'settings'],
    ],
  };

/** By kind of request. */
export const RETIRED_FIELDS: Readonly<Record<string, readonly string[]>> = {
  receive: ['relay'],
  receiptHeard: ['bornTimestampMs', 'isKnownHeard', 'waitedMs', 'entryNode'],
  idsKnown: ['idHashes'],
};
