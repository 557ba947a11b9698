/** From a configuration file of RocketMQ to ours: the settings, and for each word what it means here. */

import { nonAsciiIn, oddCharacterIn } from '../../base/odd-characters.ts';
import { SEGMENT_HEADER_SIZE_BYTES } from '../../raft/entry.ts';
import { ACCESS_KEY_FILE } from '../access-settings.ts';
import { BROKER_SETTINGS, hostOf, portOf } from '../broker-settings.ts';
import { NAMESRV_SETTINGS } from '../namesrv-settings.ts';
import { nearestWord } from '../nearest.ts';
import { REMOTING_PORT } from '../remoting-settings.ts';
import { type ServerSettings, settingText } from '../setting.ts';
import { JUDGED_WORDS } from './judged-words.ts';
import type { Property } from './properties.ts';
import { ROCKETMQ_WORDS, type WordVerdict } from './words.ts';

export interface ImportedWord {
  readonly word: string;
  readonly line: number;
  /** invalid: its value means nothing; RocketMQ passes over such a line in silence. */
  readonly verdict: 'taken' | WordVerdict | 'unknown' | 'invalid';
  /** What it has become. */
  readonly setting: string | null;
  readonly says: string;
  /** The servers will do something else than they did. */
  readonly isWarning: boolean;
}

export interface ImportedSetting {
  readonly key: string;
  /** As YAML has it. */
  readonly value: unknown;
  /** The words that it comes from, or why it is there. */
  readonly from: string;
}

export interface Imported {
  readonly settings: readonly ImportedSetting[];
  readonly words: readonly ImportedWord[];
  /** What the file did not say and the operator has to know. */
  readonly notes: readonly string[];
}

export interface ImportChoice {
  /** null: as the file says. */
  readonly nodeId: string | null;
  readonly clusterId?: string;
  readonly groupId?: string;
  /** Each node has a directory of its own name in it. */
  readonly dataDirectory: string;
}

/** A name has no equal here, and the operator has to choose one. `message` names the line and the cause. */
export class NameNeeded extends Error {
  override readonly name = 'NameNeeded';
  readonly key: string;
  constructor(key: string, message: string) {
    super(message);
    this.key = key;
  }
}

const ACCESS_WORDS = ['aclEnable', 'authenticationEnabled', 'authorizationEnabled'];
const NAME_LENGTH_MAX = 64;
const NAMESRV_PORT = 9_876;
const DAY_SECONDS = 86_400;
/** Defaults of RocketMQ for names that the file does not set. */
const CLUSTER_NAME = 'DefaultCluster';
const GROUP_NAME = 'broker-a';

/** @throws NameNeeded */
export function importBroker(properties: readonly Property[], choice: ImportChoice): Imported {
  const file = new GivenFile(BROKER_SETTINGS, properties);
  const peers = file.list('dLegerPeers').map((peer) => {
    const cut = peer.indexOf('-');
    return [peer.slice(0, cut), peer.slice(cut + 1)] as const;
  });
  const nodeId = choice.nodeId ?? file.text('dLegerSelfId') ?? `n${file.number('brokerId') ?? 0}`;
  const port = file.port('listenPort') ?? REMOTING_PORT;
  const peer = peers.find(([id]) => id === nodeId)?.[1];
  const host = file.text('brokerIP1') ?? (peer === undefined ? LOOPBACK : hostOf(peer));
  const own = peer ?? `${host}:${file.port('haListenPort') ?? besides(port)}`;
  const bound = host === LOOPBACK ? LOOPBACK : (file.text('bindAddress') ?? '0.0.0.0');
  file.set('node-id', nodeId, ['dLegerSelfId', 'brokerId']);
  const { clusterId, groupId } = choice;
  file.setName('cluster-id', 'brokerClusterName', { chosen: clusterId, standard: CLUSTER_NAME });
  file.setName('group-id', 'brokerName', { chosen: groupId, standard: GROUP_NAME });
  const members = Object.fromEntries(peers.length > 0 ? peers : [[nodeId, own]]);
  file.set('members', members, ['dLegerPeers', 'brokerIP1']);
  file.set('dir', `${choice.dataDirectory}/${nodeId}`, []);
  file.set('grpc', `${bound}:8081`, []);
  file.set('remoting', `${bound}:${port}`, ['listenPort', 'bindAddress']);
  file.set('raft', `${bound}:${portOf(own)}`, [
    peer === undefined ? 'haListenPort' : 'dLegerPeers',
  ]);
  file.set('http', `${bound}:9910`, []);
  if (bound !== LOOPBACK) file.set('admin-from', ['brokers'], []);
  const nameServers = file.list('namesrvAddr');
  file.setIf('namesrv', nameServers, ['namesrvAddr']);
  setRules(file);
  file.setTls();
  const notes = [
    ...setAccess(file),
    ...(nameServers.length === 0
      ? []
      : [
          'namesrv: mq-raft-namesrv must run there; the name servers of RocketMQ take no nodes of mq-raft',
        ]),
    ...(host === LOOPBACK
      ? ['brokerIP1 is not given, or is this machine alone: nobody else reaches this broker']
      : []),
    ...(peers.length > 0
      ? []
      : [
          'it founds a group of one; for three, name all of them in `members` of each file, or add them later: mq-raft member add',
        ]),
  ];
  return file.imported(notes);
}

/** @returns the steps that are left to the operator */
function setAccess(file: GivenFile): readonly string[] {
  const words = ACCESS_WORDS.filter((word) => file.flag(word) === true);
  if (words.length === 0) return [];
  file.set('access-mode', 'enforce', words);
  file.set('access-key-file', ACCESS_KEY_FILE, []);
  if (words.join() === 'authenticationEnabled')
    file.warn('authenticationEnabled', 'permissions are checked too, so every user needs rules');
  const users = words.includes('aclEnable')
    ? 'convert the users with `mq-raft config import plain_acl.yml`'
    : 'create the users with `mq-raft user add` or `mq-raft definitions apply`';
  return [
    `access control is enforced: write one key (\`openssl rand -hex 32\`) to ${ACCESS_KEY_FILE} on all brokers, and ${users}`,
  ];
}

/** What the broker does with messages. */
function setRules(file: GivenFile): void {
  const sizeBytes = file.number('mappedFileSizeCommitLog') ?? file.number('mapedFileSizeCommitLog');
  const wholeBytes =
    sizeBytes === null ? null : sizeBytes - (sizeBytes % SEGMENT_HEADER_SIZE_BYTES);
  file.setIf('segment-size-bytes', wholeBytes, [
    'mappedFileSizeCommitLog',
    'mapedFileSizeCommitLog',
  ]);
  const hours = file.number('fileReservedTime');
  // 0 is for ever here, and at once there.
  file.setIf('retention-hours', hours === null ? null : Math.max(1, hours), ['fileReservedTime']);
  file.set('auto-create-topics', file.flag('autoCreateTopicEnable') ?? true, [
    'autoCreateTopicEnable',
  ]);
  const delay = file.number('timerMaxDelaySec');
  const delayDays = delay === null ? null : Math.ceil(delay / DAY_SECONDS);
  file.setIf('delay-days-max', delayDays, ['timerMaxDelaySec']);
  for (const [key, word] of [
    ['transaction-check-after-seconds', 'transactionTimeOut'],
    ['transaction-check-interval-seconds', 'transactionCheckInterval'],
  ] as const) {
    const ms = file.number(word);
    file.setIf(key, ms === null ? null : Math.ceil(ms / 1000), [word]);
  }
  file.setIf('transaction-checks', file.number('transactionCheckMax'), ['transactionCheckMax']);
}

export function importNamesrv(properties: readonly Property[]): Imported {
  const file = new GivenFile(NAMESRV_SETTINGS, properties);
  const port = file.port('listenPort') ?? NAMESRV_PORT;
  const listen = `${file.text('bindAddress') ?? '0.0.0.0'}:${port}`;
  file.set('listen', listen, ['listenPort', 'bindAddress']);
  file.setTls();
  return file.imported([]);
}

const PORT_MAX = 65_535;

/** As RocketMQ has it: the one behind. */
function besides(port: number): number {
  return port < PORT_MAX ? port + 1 : port - 1;
}

const LOOPBACK = '127.0.0.1';

/** Java reads it as a part of the value, which its author did not mean. */
const TRAILING_COMMENT = /\s+(#|\/\/).*$|^#.*$/s;

const TLS_MODES: Readonly<Record<string, string>> = {
  disabled: 'off',
  permissive: 'permissive',
  enforcing: 'required',
};

class GivenFile {
  readonly #server: ServerSettings;
  readonly #properties: ReadonlyMap<string, Property>;
  readonly #settings: ImportedSetting[] = [];
  /** Word -> its setting. */
  readonly #taken = new Map<string, ImportedSetting>();
  readonly #invalid = new Map<string, string>();
  /** Word -> how its value was read, where that could surprise. */
  readonly #warnings = new Map<string, readonly string[]>();

  constructor(server: ServerSettings, properties: readonly Property[]) {
    this.#server = server;
    this.#properties = new Map(properties.map((each) => [each.word, each]));
    for (const { word, value, line } of properties) {
      const last = this.#properties.get(word);
      if (last !== undefined && last.value.trim() !== value.trim())
        this.warn(word, `line ${line} has another value; as in RocketMQ, line ${last.line} counts`);
    }
  }

  warn(word: string, text: string): void {
    const before = this.#warnings.get(word) ?? [];
    if (!before.includes(text)) this.#warnings.set(word, [...before, text]);
  }

  text(word: string): string | null {
    const whole = this.#whole(word);
    const bare = whole.replace(TRAILING_COMMENT, '');
    const value = bare.replace(/^(["'])(.*)\1$/, '$2');
    if (value !== bare)
      this.warn(word, 'read without the quotes, which RocketMQ takes for a part of the value');
    if (bare !== whole)
      this.warn(word, 'read without the comment, which RocketMQ takes for a part of the value');
    return value === '' ? null : value;
  }

  #whole(word: string): string {
    return this.#properties.get(word)?.value.trim() ?? '';
  }

  /** As in Java, every other word than `true` is false. */
  flag(word: string): boolean | null {
    const text = this.text(word)?.toLowerCase() ?? null;
    if (text === null) return null;
    if (text !== 'true' && text !== 'false')
      this.warn(word, `'${text}' is neither true nor false, and RocketMQ takes it for false`);
    return text === 'true';
  }

  /** With a comment behind it, RocketMQ has used its default: taking the number could shorten a retention. */
  number(word: string): number | null {
    const text = this.#whole(word);
    if (text === '') return null;
    const value = Number(text);
    if (/^\d+$/.test(text) && Number.isSafeInteger(value)) return value;
    const hasComment = TRAILING_COMMENT.test(text);
    this.#invalid.set(
      word,
      hasComment ? 'with a comment in its line, RocketMQ ignores it too' : 'it is no whole number',
    );
    return null;
  }

  port(word: string): number | null {
    const value = this.number(word);
    if (value === null || (value > 0 && value <= PORT_MAX)) return value;
    this.#invalid.set(word, 'it is no port');
    return null;
  }

  list(word: string): readonly string[] {
    const parts = (this.text(word) ?? '').split(';').map((part) => part.trim());
    return parts.filter((part) => part !== '');
  }

  /** @param words that it comes from; those that the file has */
  set(key: string, value: unknown, words: readonly string[]): void {
    const given = words.filter((word) => !this.#invalid.has(word) && this.text(word) !== null);
    const from = given.length > 0 ? given.join(', ') : 'not in the file';
    const setting = { key, value, from };
    const schema = this.#server.table[key]?.schema;
    // Members are a map in YAML and a list behind it; the whole file is looked at in the end.
    const judged = key === 'members' ? undefined : schema?.safeParse(value);
    if (judged?.success === false && given.length > 0) {
      for (const word of given) {
        this.#invalid.set(
          word,
          `${key} ${judged.error.issues[0]?.message ?? 'takes another value'}`,
        );
      }
      return;
    }
    this.#settings.push(setting);
    for (const word of given) this.#taken.set(word, setting);
  }

  /** Names have fewer letters here. Punctuation becomes a dash; other letters would leave nothing to tell names apart. */
  setName(
    key: string,
    word: string,
    { chosen, standard }: { readonly chosen: string | undefined; readonly standard: string },
  ): void {
    const given = chosen ?? this.text(word) ?? standard;
    const odd = given.length > NAME_LENGTH_MAX ? `${given.length} characters` : nonAsciiIn(given);
    if (odd !== null)
      throw new NameNeeded(key, `line ${this.#properties.get(word)?.line}: ${word} has ${odd}`);
    const name = given.replace(/[^\w-]/g, '-');
    if (name !== given) this.warn(word, `renamed from '${given}'; --${key} chooses another name`);
    this.set(key, name, [word]);
  }

  /** Nothing where the file says nothing: then the defaults are the same. */
  setIf(key: string, value: unknown, words: readonly string[]): void {
    const isEmpty = value === null || (Array.isArray(value) && value.length === 0);
    if (!isEmpty) this.set(key, value, words);
  }

  setTls(): void {
    const mode = this.text('tls.server.mode');
    this.setIf('tls-mode', mode === null ? null : (TLS_MODES[mode] ?? mode), ['tls.server.mode']);
    this.setIf('tls-cert', this.text('tls.server.certPath'), ['tls.server.certPath']);
    this.setIf('tls-key', this.text('tls.server.keyPath'), ['tls.server.keyPath']);
    this.setIf('tls-ca', this.text('tls.server.trustCertPath'), ['tls.server.trustCertPath']);
  }

  imported(notes: readonly string[]): Imported {
    const words = [...this.#properties.values()].map((each) => {
      const word = this.#wordOf(each);
      const isUnread = word.verdict === 'unknown' || word.verdict === 'invalid';
      const odd = isUnread ? oddCharacterIn(each.word + each.value) : null;
      // How a value was read matters only where it has an effect.
      const hasEffect = word.verdict === 'taken' || each.word in JUDGED_WORDS;
      const warnings = hasEffect ? (this.#warnings.get(each.word) ?? []) : [];
      const more = odd === null ? warnings : [`the line has ${odd}`];
      if (more.length === 0) return word;
      return { ...word, says: [word.says, ...more].join('; '), isWarning: true };
    });
    return { settings: this.#settings, words, notes };
  }

  #wordOf({ word, line }: Property): ImportedWord {
    const at = { word, line, setting: null, isWarning: false };
    const why = this.#invalid.get(word);
    if (why !== undefined) {
      return { ...at, verdict: 'invalid', says: `${why}: left out`, isWarning: true };
    }
    const taken = this.#taken.get(word);
    if (taken !== undefined) {
      const { key, value } = taken;
      const isMap = typeof value === 'object' && !Array.isArray(value);
      const text = isMap ? JSON.stringify(value) : settingText(value);
      return { ...at, verdict: 'taken', setting: key, says: `${key}: ${text}` };
    }
    const judged = Object.hasOwn(JUDGED_WORDS, word)
      ? JUDGED_WORDS[word]?.(this.text(word) ?? '')
      : undefined;
    if (judged !== undefined) return { ...at, verdict: 'pointless', ...judged };
    const meaning = ROCKETMQ_WORDS.get(word);
    if (meaning !== undefined) return { ...at, ...meaning };
    if (SETTING_WORDS.includes(word)) {
      const says = `${this.#server.program} has no use for it`;
      return { ...at, verdict: 'pointless', says };
    }
    const known = [...ROCKETMQ_WORDS.keys(), ...Object.keys(JUDGED_WORDS), ...SETTING_WORDS];
    const near = nearestWord(word, known);
    const says = near === null ? 'RocketMQ has no such word' : `did you mean ${near}?`;
    return { ...at, verdict: 'unknown', says, isWarning: true };
  }
}

/** Words that become settings, of the one server or the other; also those that an earlier one decides about. */
const SETTING_WORDS: readonly string[] = [
  ...['brokerClusterName', 'brokerName', 'brokerId', 'dLegerSelfId', 'dLegerPeers', 'brokerIP1'],
  ...['listenPort', 'bindAddress', 'haListenPort', 'namesrvAddr'],
  ...['mappedFileSizeCommitLog', 'mapedFileSizeCommitLog', 'fileReservedTime', 'timerMaxDelaySec'],
  ...['autoCreateTopicEnable', 'transactionTimeOut', 'transactionCheckInterval'],
  ...['transactionCheckMax', 'tls.server.mode', 'tls.server.certPath', 'tls.server.keyPath'],
  'tls.server.trustCertPath',
];
