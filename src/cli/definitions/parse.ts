/** Reads a definitions file, YAML or JSON, and reports its problems together. */

import * as z from 'zod';
import { parseSwitch } from '../../base/quantities.ts';
import { splitList } from '../../base/split-list.ts';
import { nearestWord } from '../../config/nearest-word.ts';
import { lineProblemText, parseYaml } from '../../config/yaml-file.ts';
import { QUEUE_COUNT_MAX } from '../../protocol/new-topic.ts';
import type { QuotaMeasure } from '../../protocol/quota.ts';
import { ACTIONS, RESOURCE_KINDS } from '../../protocol/security/access.ts';
import { parseAddressRange } from '../../protocol/security/address-range.ts';

import { mapAllTopicSettings } from '../../protocol/topic-settings.ts';

import { ATTEMPTS_MAX, LITE_MODELS, ON_DEAD_LETTER, parseDelays } from '../group/policy-options.ts';

import { CliError } from '../invocation/cli-error.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import { parseCount } from '../invocation/invocation.ts';
import { duplicateMemberIn } from '../invocation/json-duplicates.ts';
import { API_VERSION } from '../output/json.ts';
import { parseLimit } from '../quota/quota.ts';
import { parseKeptMs, parsePermission, parseTypes } from '../topic/topic-options.ts';
import { permissionText } from '../topic/topic-output.ts';
import {
  backoffValue,
  type Definitions,
  durationValue,
  normalizedRules,
  typesValue,
} from './model.ts';
import { problemsError } from './problems.ts';

const text = z
  .union([z.string(), z.number(), z.boolean()], {
    error: ({ input }) => (input === undefined ? 'is missing' : 'must be a single value'),
  })
  .transform((value) => String(value).trim());

function oneOf<const Word extends string>(words: readonly Word[]) {
  const error = `must be one of ${words.join(', ')}`;
  return text.transform((value) => value.toLowerCase()).pipe(z.enum(words, { error }));
}

/** A list, or its items separated by commas. */
function listOf<Item extends z.ZodType>(item: Item) {
  const split = (value: unknown) => (typeof value === 'string' ? splitList(value) : value);
  return z.preprocess(split, z.array(item, { error: 'must be a list' }));
}

/** Takes the value in the same forms as the command-line option. */
function parsedBy<T>(parse: (value: string) => T) {
  return text.transform((value, context) => {
    try {
      return parse(value);
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      context.addIssue(error.todo === null ? error.what : `${error.what}: ${error.todo}`);
      return z.NEVER;
    }
  });
}

function mapOf<Shape extends z.ZodRawShape>(shape: Shape) {
  const known = Object.keys(shape);
  const unknownKey = (key: string): string => {
    const near = nearestWord(key, known);
    return `unknown key '${key}': ${near === null ? `use ${known.join(', ')}` : `did you mean ${near}?`}`;
  };
  return z.strictObject(shape, {
    error: (issue) =>
      issue.code === 'unrecognized_keys'
        ? issue.keys.map(unknownKey).join('; ')
        : `must be a map with keys from ${known.join(', ')}`,
  });
}

const isFilled = ({ length }: { readonly length: number }): boolean => length > 0;
const flag = text.transform(parseSwitch).pipe(z.boolean('must be true or false'));
const duration = parsedBy(parseKeptMs('value')).transform(durationValue);
const named = {
  name: text.refine(isFilled, 'is empty'),
  brokerGroups: listOf(text).refine(isFilled, 'is empty').exactOptional(),
};

const topic = mapOf({
  ...named,
  queues: parsedBy(parseCount('value', 1, QUEUE_COUNT_MAX)).exactOptional(),
  fixed: flag.refine((isFixed) => isFixed, 'must be true or left out').exactOptional(),
  permission: parsedBy((value) => permissionText(parsePermission(value))).exactOptional(),
  types: listOf(parsedBy((value) => parseTypes(value, 'value')))
    .refine(isFilled, 'is empty')
    .transform((types) => typesValue(types.flat()))
    .exactOptional(),
  ...mapAllTopicSettings('option', {
    duration: () => duration.exactOptional(),
    switch: () => flag.exactOptional(),
  }),
});

const group = mapOf({
  ...named,
  attempts: parsedBy(parseCount('value', 1, ATTEMPTS_MAX)).exactOptional(),
  backoff: parsedBy(parseDelays).transform(backoffValue).exactOptional(),
  deadLetterTopic: text.refine(isFilled, 'is empty').exactOptional(),
  liteModel: oneOf(LITE_MODELS).exactOptional(),
  onDeadLetter: oneOf(ON_DEAD_LETTER).exactOptional(),
});

const network = text.refine(
  (value) => parseAddressRange(value) !== null,
  'must be an address or a network, such as 10.0.0.0/8',
);

const rule = mapOf({
  effect: oneOf(['allow', 'deny']),
  resource: oneOf(RESOURCE_KINDS),
  pattern: text.pipe(
    z.string().regex(/^[%|\w-]{1,127}\*?$|^\*$/, 'must be a name, a prefix such as pay*, or "*"'),
  ),
  actions: listOf(oneOf([...ACTIONS, 'all']))
    .refine(isFilled, 'is empty')
    .transform((words) => words.flatMap((word) => (word === 'all' ? ACTIONS : word))),
  // A template whose variable is not set leaves an empty value, and the rule would hold from anywhere.
  sources: z
    .unknown()
    .refine(
      (value) => typeof value !== 'string' || splitList(value).length > 0,
      'is empty; write [] for every address',
    )
    .pipe(listOf(network))
    .default([]),
}).refine(
  ({ pattern, resource }) => resource !== 'cluster' || pattern === '*',
  'the pattern of the cluster is "*"',
);

/** An empty value is not taken for an empty list, because that could delete everything in it. */
const LIST = { error: 'must be a list; write [] for an empty one' };

const user = mapOf({
  ...named,
  name: text.pipe(
    z.string().regex(/^[\w.@-]{1,64}$/, 'must be 1 to 64 letters, digits or _ - . @'),
  ),
  super: flag.exactOptional(),
  enabled: flag.exactOptional(),
  secretEnv: text.exactOptional(),
  secretFile: text.exactOptional(),
  rules: z.array(rule, LIST).transform(normalizedRules).exactOptional(),
}).refine(
  ({ secretEnv, secretFile }) => secretEnv === undefined || secretFile === undefined,
  'has both secretEnv and secretFile; give one',
);

const limit = (measure: QuotaMeasure) =>
  parsedBy((value) => parseLimit(measure, value) || ('none' as const)).exactOptional();

const quota = mapOf({
  ...named,
  name: text.pipe(
    z.string().regex(/^(user|topic|group)\/[^/]+$/, 'must be user/NAME, topic/NAME or group/NAME'),
  ),
  sendMessages: limit('send-messages'),
  sendBytes: limit('send-bytes'),
  receiveMessages: limit('receive-messages'),
  receiveBytes: limit('receive-bytes'),
  connections: limit('connections'),
});

const file = mapOf({
  apiVersion: oneOf([API_VERSION]).exactOptional(),
  kind: oneOf(['definitions']).exactOptional(),
  topics: z.array(topic, LIST).exactOptional(),
  groups: z.array(group, LIST).exactOptional(),
  users: z.array(user, LIST).exactOptional(),
  quotas: z.array(quota, LIST).exactOptional(),
});

/** @throws CliError */
export function parseDefinitions(path: string, source: string): Definitions {
  const invalid = (problems: readonly string[]) =>
    problemsError(CLI_EXIT.usage, `${path} is not valid`, problems);
  if (source.trim() === '') throw invalid(['it is empty']);
  const json = jsonOf(source);
  const twice = json === null ? null : duplicateMemberIn(source);
  if (twice !== null) throw invalid([`an object has "${twice}" twice`]);
  const { value, errors, suspects } =
    json === null ? parseYaml(source, 'failsafe') : { value: json, errors: [], suspects: [] };
  const causes = suspects.map(lineProblemText);
  if (errors.length > 0) {
    const quotes = causes.length === 0 ? ['values that start with * or % need quotes'] : [];
    throw invalid([...causes, ...errors.map(lineProblemText), ...quotes]);
  }
  const parsed = file.safeParse(value);
  if (parsed.success) return parsed.data;
  const { issues } = parsed.error;
  throw invalid([
    ...causes,
    ...issues.map(({ path, message }) => `${placeOf(value, path)}: ${message}`),
  ]);
}

/** JSON is YAML too, but is read many times faster this way. */
function jsonOf(source: string): unknown {
  try {
    return JSON.parse(source);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return null;
  }
}

/** `topics > orders > queues`; an item without a name goes by its position. */
function placeOf(root: unknown, path: readonly PropertyKey[]): string {
  let value = root;
  const parts = path.map((key) => {
    value = Reflect.get(Object(value), key);
    if (typeof key !== 'number') return String(key);
    const name: unknown = Reflect.get(Object(value), 'name');
    return typeof name === 'string' && name !== '' ? name : `item ${key + 1}`;
  });
  return parts.join(' > ') || 'the file';
}
