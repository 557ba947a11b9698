/** The options of `topic create` and `topic set`, and how their values are read. */

import { type Command, Option } from 'commander';
import { DAY_MS } from '../../base/durations.ts';
import { ambiguityOf, parsePeriod } from '../../base/quantities.ts';
import { ANY_TYPE, MESSAGE_TYPES } from '../../protocol/message/message-types.ts';
import { type AllTopicSettings, WORDED_TOPIC_SETTINGS } from '../../protocol/topic-settings.ts';
import { usageError } from '../invocation/cli-error.ts';
import { parseWords } from '../invocation/lists.ts';

export const PERMISSION_CHOICES = 'read+write, read, write or none';
/** RocketMQ's bits, by the names that people and other tools give them. */
const PERMISSION_NAMES: ReadonlyMap<number, readonly string[]> = new Map([
  [6, ['readwrite', 'writeread', 'rw', 'wr']],
  [4, ['read', 'readonly', 'r', 'ro']],
  [2, ['write', 'writeonly', 'w', 'wo']],
  [0, ['none']],
]);

export function parsePermission(text: string): number {
  const word = text.normalize('NFKC').trim().toLowerCase();
  const name = word.replace(/[\s,+|/_-]/g, '');
  for (const [bits, names] of PERMISSION_NAMES) {
    if (word === String(bits) || names.includes(name)) return bits;
  }
  throw usageError(`'${text}' is not a permission`, `use ${PERMISSION_CHOICES}`);
}

const TYPE_WORDS = ['normal', 'fifo', 'delay', 'transaction', 'priority', 'lite'] as const;
const ANY_WORDS: readonly string[] = ['mixed', 'any', 'all'];

export function typeOption(): Option {
  const description = `messages that it accepts: ${TYPE_WORDS.join(', ')}, or mixed for all`;
  return new Option('--type <type,...>', description).argParser((text) => parseTypes(text));
}

export function parseTypes(text: string, option = '--type'): readonly number[] {
  const words = parseWords(
    option,
    text.replaceAll('+', ','),
    [...TYPE_WORDS, ...ANY_WORDS],
    'a message type',
  );
  return words.map((word) => {
    const type = TYPE_WORDS.find((known) => known === word);
    return type === undefined ? ANY_TYPE : MESSAGE_TYPES[type];
  });
}

/** A hundred years. */
const RETENTION_MS_MAX = 36_525 * DAY_MS;

export function parseKeptMs(option: string): (text: string) => number {
  return (text) => {
    const ms = parsePeriod(text);
    if (ms !== null && ms <= RETENTION_MS_MAX) return ms;
    throw usageError(
      `${option} '${text}' is not a valid duration`,
      ambiguityOf(text, 'duration') ?? 'for example 12h or 30d, or none',
    );
  };
}

export type SettingOptions = AllTopicSettings<'option'>;

export function addSettingOptions(command: Command): void {
  for (const setting of WORDED_TOPIC_SETTINGS) {
    const flag = setting.option.replace(/[A-Z]/g, '-$&').toLowerCase();
    if (setting.form === 'switch')
      command.option(`--${flag}`, setting.help).option(`--no-${flag}`, setting.offHelp);
    else command.option(`--${flag} <duration>`, setting.help, parseKeptMs(`--${flag}`));
  }
}
