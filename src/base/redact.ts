/** Removes secrets from logs and configuration text. Every pattern runs in linear time, and JSON stays valid. */

export const REDACTED = '[redacted]';

/** Replacing shorter values would shred the text, and reveal them by where the gaps are. */
const KNOWN_LENGTH_MIN = 4;

/** How the name of a secret ends: `secretKey` and `MQ_RAFT_BROKER_TOKEN` match, `token-file` does not. */
const NAME =
  '(?:secrets?|token|headers|passw(?:or)?d|passphrase|signature|authorization|cookie|(?:secret|private|cluster|api)[-_.]?(?:access[-_.]?)?key)';
const ASSIGNED = String.raw`(?:${NAME}'?[ \t]*[:=][ \t]*|--[\w-]{0,40}${NAME}[ \t]+)`;

const PRIVATE_KEY =
  /-----BEGIN [A-Z ]{0,20}PRIVATE KEY-----(?:[\s\S]*?-----END [A-Z ]{0,20}PRIVATE KEY-----|[\s\S]*)/g;
/** A YAML value that starts on the next line: all lines that are indented further than its key. */
const YAML_BLOCK = new RegExp(
  String.raw`^(([ \t]{0,80})(?:- )?[\w.-]{0,80}${NAME}:)[ \t]*(?:[|>][-+]?)?(?:\r?\n\2(?:[ \t]|- ).*)+`,
  'gim',
);
const JSON_MEMBER = new RegExp(
  String.raw`((?:${NAME}"\s*:|"--[\w-]{0,40}${NAME}",)\s*)(?:"[^"\\\n]*(?:\\.[^"\\\n]*)*"?|\d+)`,
  'gi',
);
/** An unquoted secret may contain blanks, so the rest of the line goes with it. */
const ASSIGNMENT = new RegExp(String.raw`(${ASSIGNED}|\bBearer )\S.*`, 'gi');
const ACCESS_TOKEN = /mqr1\.[\w.-]+/g;
const URL_USER = /(:\/\/)[^\s/"]{1,500}@/g;
const JSON_STRING = /"[^"\\]*(?:\\.[^"\\]*)*"/g;
const JSON_LINE = /^\s*[{["]/;

/** @param known secrets to remove wherever they occur, with or without a telling name */
export function redact(text: string, known: readonly string[] = []): string {
  const rest = withoutKnown(text, known);
  if (isJson(rest)) return redactJson(rest);
  return rest
    .replace(PRIVATE_KEY, REDACTED)
    .replace(YAML_BLOCK, `$1 ${REDACTED}`)
    .split('\n')
    .map((line) => (isJson(line) ? redactJson(line) : redactLine(line)))
    .join('\n');
}

/** Redacts a piece of JSON that begins and ends between two members or items. */
export function redactJsonPiece(piece: string, known: readonly string[]): string {
  return redactJson(withoutKnown(piece, known));
}

function withoutKnown(text: string, known: readonly string[]): string {
  const spellings = known
    .filter((secret) => secret.length >= KNOWN_LENGTH_MIN)
    .flatMap((secret) => [secret, JSON.stringify(secret).slice(1, -1)])
    .sort((a, b) => b.length - a.length);
  return spellings.reduce(
    (left, secret) => left.replaceAll(secret, REDACTED),
    text.replace(ACCESS_TOKEN, REDACTED),
  );
}

function redactJson(json: string): string {
  return json
    .replace(JSON_STRING, (literal) =>
      /[:= ]/.test(literal) ? JSON.stringify(redact(JSON.parse(literal))) : literal,
    )
    .replace(JSON_MEMBER, `$1"${REDACTED}"`);
}

function redactLine(line: string): string {
  return line
    .replace(JSON_MEMBER, `$1"${REDACTED}"`)
    .replace(ASSIGNMENT, `$1${REDACTED}`)
    .replace(URL_USER, `$1${REDACTED}@`);
}

function isJson(text: string): boolean {
  if (!JSON_LINE.test(text)) return false;
  try {
    JSON.parse(text);
    return true;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return false;
  }
}
