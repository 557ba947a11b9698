/** Phrases for what is wrong with a day, a field or the value of a setting. phrases.ts explains the form. */
export const INPUT = {
  dayUnreadable: 'write 2026-11-20, 20 Nov 2026, today or yesterday',
  dayHasTime: 'it has a time; a day runs from midnight to midnight',
  dayWithoutYear:
    'it has no year of four digits; write 2026-11-20, 20 Nov 2026, today or yesterday',
  dayAmbiguous: 'it can mean {one} or {other}; write one of these',
  noSuchDay: 'there is no such day',
  fieldInvalid: '{field} is missing or invalid',
  fieldTooLarge: '{field} exceeds its limit of {max}',
  fieldTooSmall: '{field} is below its minimum of {min}',
  mustBe: 'must be <form>',
  mustBeNumber: 'must be a number<unit>',
  mustBeWhole: 'must be a whole number<unit>',
  ofUnit: ' of {unit}',
  mustHaveNoPoint: 'must be written without the point, which could group thousands',
  mustNotBeNegative: 'must not be negative',
  mustBeAtLeast: 'must be at least {min}',
  mustBeAtMost: 'must be at most {max}',
  propertyNamesForm:
    'none, or up to {lengthMax} characters of names with commas and no blanks between them, where a name may end in *',
  delayLevelsForm:
    'up to {countMax} delays such as 30s 5m 2h 7d, separated by single spaces, each at most ten years',
  nameServersForm: 'CLUSTER=HOST:PORT/REGION,... or own',
  archiveUrlForm: 's3://BUCKET/PREFIX or an absolute path, without a slash at the end, or off',
  timeZoneForm: 'UTC or a zone such as Europe/Berlin or Asia/Shanghai',
  issuerForm:
    'the https URL of an issuer, without /.well-known/ (http only on this machine), or off',
  clientIdForm: 'a client id, without blanks',
  clientSecretForm: 'a client secret, without blanks',
  claimForm: 'the name of a claim, without blanks',
  mappedUsersForm: 'none, or up to {lengthMax} characters of VALUE=USER with commas between them',
} as const;
