/** Converts a RocketMQ configuration file: the resulting settings, and a verdict for each key. */

import { BROKER_GROUP_NAME } from '../../base/broker-group-name.ts';
import type { Property } from '../../base/java-properties.ts';
import { nonAsciiIn, oddCharacterIn } from '../../base/odd-characters.ts';
import { PORT_MAX } from '../../base/port.ts';
import { CLUSTER_SETTINGS } from '../../protocol/cluster-settings.ts';
import { SEGMENT_HEADER_SIZE_BYTES } from '../../raft/entry.ts';
import { ACCESS_KEY_FILE } from '../access-settings.ts';
import { BROKER_SETTINGS, hostOf, portOf } from '../broker-settings.ts';
import { NAMESRV_SETTINGS } from '../namesrv-settings.ts';
import { nearestWord } from '../nearest-word.ts';
import { REMOTING_PORT } from '../remoting-settings.ts';
import { type ServerSettings, settingText } from '../setting.ts';
import { FIXED_WORDS } from './fixed-keys.ts';
import { ROCKETMQ_WORDS, type WordVerdict } from './known-keys.ts';

export interface ImportedWord {
  readonly word: string;
  readonly line: number;
  /** invalid: the value cannot be parsed; RocketMQ silently ignores such a line. */
  readonly verdict: 'taken' | WordVerdict | 'unknown' | 'invalid';
  /** The setting that the key was converted to. */
  readonly setting: string | null;
  readonly says: string;
  /** Behaviour will differ from RocketMQ's. */
  readonly isWarning: boolean;
}

export interface ImportedSetting {
  readonly key: string;
  /** The value as it is written to YAML. */
  readonly value: unknown;
  /** The RocketMQ keys that the value comes from, or the reason for the value. */
  readonly from: string;
}

export interface Imported {
  readonly settings: readonly ImportedSetting[];
  readonly words: readonly ImportedWord[];
  /** Further notes for the operator. */
  readonly notes: readonly string[];
}

export interface ImportChoice {
  /** null: taken from the file. */
  readonly nodeId: string | null;
  readonly clusterId?: string;
  readonly groupId?: string;
  /** The founders, if the operator names them. */
  readonly members?: readonly { readonly nodeId: string; readonly raftAddress: string }[];
  /** Parent of the nodes' data directories. */
  readonly dataDirectory: string;
}

/** A name cannot be converted, so the operator must choose one. `message` gives the line and the cause. */
export class NameNeeded extends Error {
  override readonly name = 'NameNeeded';
  readonly key: string;
  constructor(key: string, message: string) {
    super(message);
    this.key = key;
  }
}

/** The file is that of one replica among several, and does not name the others. `message` says what shows that. */
export class MembersNeeded extends Error {
  override readonly name = 'MembersNeeded';
}

const ACCESS_WORDS = ['aclEnable', 'authenticationEnabled', 'authorizationEnabled'];
const NAME_LENGTH_MAX = 64;
const NAMESRV_PORT = 9_876;
const DAY_SECONDS = 86_400;
/** Defaults of RocketMQ for names that the file does not set. */
const CLUSTER_NAME = 'DefaultCluster';
const GROUP_NAME = 'broker-a';

/** @throws NameNeeded, MembersNeeded */
export function importBroker(properties: readonly Property[], choice: ImportChoice): Imported {
  const file = new GivenFile(BROKER_SETTINGS, properties);
  const nodeId = choice.nodeId ?? file.text('dLegerSelfId') ?? `n${file.number('brokerId') ?? 0}`;
  const peers = peersOf(file, nodeId, choice);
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
  const nameServers = file.list('namesrvAddr');
  file.setIf('namesrv', nameServers, ['namesrvAddr']);
  setRules(file);
  file.setTls();
  const notes = [
    ...setAccess(file, bound),
    ...(nameServers.length === 0
      ? []
      : [
          'namesrv: mq-raft-namesrv must run there; the name servers of RocketMQ do not accept mq-raft nodes',
        ]),
    ...(host === LOOPBACK
      ? ['brokerIP1 is missing or a loopback address: other machines cannot reach this broker']
      : []),
    ...(peers.length > 0
      ? []
      : [
          'it founds a broker group with one node; if it has slaves, import every file with the same --members, or add nodes later: mq-raft member add',
        ]),
  ];
  return file.imported(notes);
}

/** A replica that founded a broker group alone would keep a second log under its master's name. */
function peersOf(
  file: GivenFile,
  nodeId: string,
  { members }: ImportChoice,
): readonly (readonly [nodeId: string, raftAddress: string])[] {
  if (members !== undefined) {
    if (members.some((member) => member.nodeId === nodeId))
      return members.map((member) => [member.nodeId, member.raftAddress]);
    throw new MembersNeeded(`is node ${nodeId}, which --members does not name`);
  }
  const peers = file.list('dLegerPeers').map((peer) => {
    const cut = peer.indexOf('-');
    return [peer.slice(0, cut), peer.slice(cut + 1)] as const;
  });
  // RocketMQ BrokerStartup gives a master the id 0, whatever its file says.
  const isMaster = /master$/i.test(file.text('brokerRole') ?? '');
  const word = Object.keys(REPLICA_VALUES)
    .filter((each) => !isMaster || each !== 'brokerId')
    .find((each) => REPLICA_VALUES[each]?.test(file.text(each) ?? ''));
  if (peers.length > 0 || word === undefined) return peers;
  throw new MembersNeeded(
    `line ${file.lineOf(word)}: ${word}=${file.text(word)} makes it one of several replicas, and alone it would keep a second log under the same broker name`,
  );
}

const REPLICA_VALUES: Readonly<Record<string, RegExp>> = {
  brokerRole: /^slave$/i,
  brokerId: /^-?0*[1-9]\d*$/,
  enableControllerMode: /^true$/i,
};

/** @returns the steps that are left to the operator */
function setAccess(file: GivenFile, bound: string): readonly string[] {
  const words = ACCESS_WORDS.filter((word) => file.flag(word) === true);
  if (words.length === 0) {
    const choose =
      'the broker starts only with an access-mode: add enforce, local-admin or off (docs/access.md)';
    return bound === LOOPBACK ? [] : [choose];
  }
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

/** Converts the settings for messages. */
function setRules(file: GivenFile): void {
  const sizeBytes = file.number('mappedFileSizeCommitLog') ?? file.number('mapedFileSizeCommitLog');
  const wholeBytes =
    sizeBytes === null ? null : sizeBytes - (sizeBytes % SEGMENT_HEADER_SIZE_BYTES);
  file.setIf('segment-size-bytes', wholeBytes, [
    'mappedFileSizeCommitLog',
    'mapedFileSizeCommitLog',
  ]);
  const hours = file.number('fileReservedTime');
  // 0 means forever here, but immediately in RocketMQ.
  file.setIf('retention-hours', hours === null ? null : Math.max(1, hours), ['fileReservedTime']);
  file.set('auto-create-topics', file.flag('autoCreateTopicEnable') ?? true, [
    'autoCreateTopicEnable',
  ]);
  setBodySize(file);
  const levels = file.text('messageDelayLevel')?.replaceAll(/\s+/g, ' ') ?? null;
  file.setIf('delay-levels', levels, ['messageDelayLevel']);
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

function setBodySize(file: GivenFile): void {
  const givenBytes = file.number('maxMessageSize');
  if (givenBytes === null) return;
  const { min, max } = CLUSTER_SETTINGS['body-size-bytes-max'];
  const sizeBytes = Math.max(min, Math.min(givenBytes, max));
  if (sizeBytes !== givenBytes)
    file.warn('maxMessageSize', `the allowed range is ${min} to ${max}`);
  file.set('body-size-bytes-max', sizeBytes, ['maxMessageSize']);
}

export function importNamesrv(properties: readonly Property[]): Imported {
  const file = new GivenFile(NAMESRV_SETTINGS, properties);
  const port = file.port('listenPort') ?? NAMESRV_PORT;
  const listen = `${file.text('bindAddress') ?? '0.0.0.0'}:${port}`;
  file.set('listen', listen, ['listenPort', 'bindAddress']);
  file.setTls();
  return file.imported([]);
}

/** The next port, as in RocketMQ. */
function besides(port: number): number {
  return port < PORT_MAX ? port + 1 : port - 1;
}

const LOOPBACK = '127.0.0.1';

/** Java reads a trailing comment as part of the value, which is rarely intended. */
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
  /** The resulting setting, by RocketMQ key. */
  readonly #taken = new Map<string, ImportedSetting>();
  readonly #invalid = new Map<string, string>();
  /** Warnings about how a value was read, by RocketMQ key. */
  readonly #warnings = new Map<string, readonly string[]>();

  constructor(server: ServerSettings, properties: readonly Property[]) {
    this.#server = server;
    this.#properties = new Map(properties.map((each) => [each.word, each]));
    for (const { word, value, line } of properties) {
      const last = this.#properties.get(word);
      if (last !== undefined && last.value.trim() !== value.trim())
        this.warn(
          word,
          `line ${line} has a different value; as in RocketMQ, line ${last.line} applies`,
        );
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
      this.warn(word, 'read without the quotes, which RocketMQ treats as part of the value');
    if (bare !== whole)
      this.warn(word, 'read without the comment, which RocketMQ treats as part of the value');
    return value === '' ? null : value;
  }

  lineOf(word: string): number | undefined {
    return this.#properties.get(word)?.line;
  }

  #whole(word: string): string {
    return this.#properties.get(word)?.value.trim() ?? '';
  }

  /** As in Java, anything other than `true` is false. */
  flag(word: string): boolean | null {
    const text = this.text(word)?.toLowerCase() ?? null;
    if (text === null) return null;
    if (text !== 'true' && text !== 'false')
      this.warn(word, `'${text}' is neither true nor false, and RocketMQ treats it as false`);
    return text === 'true';
  }

  /**
   * RocketMQ uses its default for a number with a trailing comment, so importing the number could shorten a retention.
   */
  number(word: string): number | null {
    const text = this.#whole(word);
    if (text === '') return null;
    const value = Number(text);
    if (/^\d+$/.test(text) && Number.isSafeInteger(value)) return value;
    const hasComment = TRAILING_COMMENT.test(text);
    this.#invalid.set(
      word,
      hasComment
        ? 'with a comment in its line, RocketMQ ignores it too'
        : 'it is not a whole number',
    );
    return null;
  }

  port(word: string): number | null {
    const value = this.number(word);
    if (value === null || (value > 0 && value <= PORT_MAX)) return value;
    this.#invalid.set(word, 'it is not a port');
    return null;
  }

  list(word: string): readonly string[] {
    const parts = (this.text(word) ?? '').split(';').map((part) => part.trim());
    return parts.filter((part) => part !== '');
  }

  /** @param words the RocketMQ keys that the value may come from */
  set(key: string, value: unknown, words: readonly string[]): void {
    const given = words.filter((word) => !this.#invalid.has(word) && this.text(word) !== null);
    const from = given.length > 0 ? given.join(', ') : 'not in the file';
    const setting = { key, value, from };
    const schema = this.#server.table[key]?.schema;
    // Members are a map in YAML but a list in the schema; they are validated later, with the whole file.
    const assessed = key === 'members' ? undefined : schema?.safeParse(value);
    if (assessed?.success === false && given.length > 0) {
      for (const word of given) {
        this.#invalid.set(
          word,
          `${key} ${assessed.error.issues[0]?.message ?? 'has an invalid value'}`,
        );
      }
      return;
    }
    this.#settings.push(setting);
    for (const word of given) this.#taken.set(word, setting);
  }

  /**
   * Names allow fewer characters here. Punctuation becomes a dash; replacing other letters could make names collide.
   */
  setName(
    key: string,
    word: string,
    { chosen, standard }: { readonly chosen: string | undefined; readonly standard: string },
  ): void {
    const given = chosen ?? this.text(word) ?? standard;
    const odd = given.length > NAME_LENGTH_MAX ? `${given.length} characters` : nonAsciiIn(given);
    if (odd !== null) throw new NameNeeded(key, `line ${this.lineOf(word)}: ${word} has ${odd}`);
    const isKept = key === 'group-id' && BROKER_GROUP_NAME.test(given);
    const name = isKept ? given : given.replace(/[^\w-]/g, '-');
    if (name !== given) this.warn(word, `renamed from '${given}'; --${key} chooses another name`);
    this.set(key, name, [word]);
  }

  /** Sets nothing if the file lacks the key; the defaults are the same. */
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
      const isDamaged = each.value.includes('\ufffd');
      const odd = isUnread || isDamaged ? oddCharacterIn(each.word + each.value) : null;
      // How a value was read matters only where it has an effect.
      const hasEffect = word.verdict === 'taken' || each.word in FIXED_WORDS;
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
    const assessed = Object.hasOwn(FIXED_WORDS, word)
      ? FIXED_WORDS[word]?.(this.text(word) ?? '')
      : undefined;
    if (assessed !== undefined) return { ...at, verdict: 'pointless', ...assessed };
    const meaning = ROCKETMQ_WORDS.get(word);
    if (meaning !== undefined) return { ...at, ...meaning };
    if (SETTING_WORDS.includes(word)) {
      const says = `${this.#server.program} does not use it`;
      return { ...at, verdict: 'pointless', says };
    }
    const known = [...ROCKETMQ_WORDS.keys(), ...Object.keys(FIXED_WORDS), ...SETTING_WORDS];
    const near = nearestWord(word, known);
    const says = near === null ? 'RocketMQ has no such key' : `did you mean ${near}?`;
    return { ...at, verdict: 'unknown', says, isWarning: true };
  }
}

/** RocketMQ keys that become settings of either server, including those that another key overrides. */
const SETTING_WORDS: readonly string[] =
  `brokerClusterName brokerName brokerId dLegerSelfId dLegerPeers brokerIP1
  listenPort bindAddress haListenPort namesrvAddr mappedFileSizeCommitLog
  mapedFileSizeCommitLog fileReservedTime timerMaxDelaySec autoCreateTopicEnable
  maxMessageSize messageDelayLevel
  transactionTimeOut transactionCheckInterval transactionCheckMax tls.server.mode
  tls.server.certPath tls.server.keyPath tls.server.trustCertPath`.split(/\s+/);
