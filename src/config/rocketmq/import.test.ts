import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { stringify } from 'yaml';
import { parseProperties } from '../../base/java-properties.ts';
import { BROKER_SETTINGS, brokerProblems } from '../broker-settings.ts';
import { parseConfigFile } from '../config-file.ts';
import { NAMESRV_SETTINGS } from '../namesrv-settings.ts';
import { settle } from '../resolve-settings.ts';
import { FIXED_WORDS } from './fixed-keys.ts';
import { type Imported, importBroker, importNamesrv } from './import.ts';
import { ROCKETMQ_WORDS } from './known-keys.ts';

const CHOICE = { nodeId: null, dataDirectory: '/data' };
function propertiesOf(text: string) {
  const properties = parseProperties(text);
  if (typeof properties === 'string') throw new Error(properties);
  return properties;
}

const broker = (text: string) => importBroker(propertiesOf(text), CHOICE);
const settingsOf = ({ settings }: Imported) =>
  Object.fromEntries(settings.map(({ key, value }) => [key, value]));
const wordOf = ({ words }: Imported, word: string) => words.find((each) => each.word === word);

test('a broker of a DLedger group becomes a founder of the same group', () => {
  const imported = broker(`brokerClusterName=pay.eu
brokerName=broker-b
brokerIP1=10.0.0.2
dLegerSelfId=n1
dLegerPeers=n0-10.0.0.1:40911;n1-10.0.0.2:40911;n2-mq-3.internal:40911
fileReservedTime=0
namesrvAddr=10.0.0.1:9876; 10.0.0.2:9876;`);
  deepEqual(settingsOf(imported), {
    'node-id': 'n1',
    'cluster-id': 'pay-eu',
    'group-id': 'broker-b',
    members: { n0: '10.0.0.1:40911', n1: '10.0.0.2:40911', n2: 'mq-3.internal:40911' },
    dir: '/data/n1',
    grpc: '0.0.0.0:8081',
    remoting: '0.0.0.0:10911',
    raft: '0.0.0.0:40911',
    http: '0.0.0.0:9910',
    namesrv: ['10.0.0.1:9876', '10.0.0.2:9876'],
    // 0 hours are no time there, and for ever here.
    'retention-hours': 1,
    'auto-create-topics': true,
  });
});

test('each word says what it means here, and warns where servers will do something else', () => {
  const imported = broker(`flushDiskType=ASYNC_FLUSH
aclEnable=true
messageDelayLevel=1s 1h
transactionTimeOut=soon
transactionCheckInterval=99999999
brokerNmae=x
kvConfigPath=/x
storePathRootDir=/store`);
  const verdicts = imported.words.map(({ word, verdict, isWarning }) => [word, verdict, isWarning]);
  deepEqual(verdicts, [
    ['flushDiskType', 'pointless', false],
    ['aclEnable', 'taken', false],
    ['messageDelayLevel', 'taken', false],
    ['transactionTimeOut', 'invalid', true],
    ['transactionCheckInterval', 'invalid', true],
    ['brokerNmae', 'unknown', true],
    ['kvConfigPath', 'pointless', false],
    ['storePathRootDir', 'elsewhere', false],
  ]);
  equal(wordOf(imported, 'brokerNmae')?.says, 'did you mean brokerName?');
  match(wordOf(imported, 'transactionCheckInterval')?.says ?? '', /at most 3600/);
});

test('a name server keeps its port and its certificate', () => {
  const text = 'listenPort=9877\ntls.server.mode=enforcing\ntls.server.certPath=/c\nbrokerName=b';
  const imported = importNamesrv(propertiesOf(text));
  const want = { listen: '0.0.0.0:9877', 'tls-mode': 'required', 'tls-cert': '/c' };
  deepEqual(settingsOf(imported), want);
  match(wordOf(imported, 'brokerName')?.says ?? '', /mq-raft-namesrv does not use it/);
});

/** Words that become settings, with what people write there, and what they should not. */
const anyProperty = fc.tuple(
  fc.constantFrom(
    'brokerClusterName',
    'brokerName',
    'brokerId',
    'listenPort',
    'haListenPort',
    'mappedFileSizeCommitLog',
    'fileReservedTime',
    'timerMaxDelaySec',
    'transactionTimeOut',
    'transactionCheckMax',
    'autoCreateTopicEnable',
    'namesrvAddr',
    'tls.server.mode',
    ...Object.keys(FIXED_WORDS),
    ...ROCKETMQ_WORDS.keys(),
  ),
  fc.constantFrom(
    '',
    '0',
    '1',
    '12',
    '4096',
    '65535',
    '65537',
    '1073741824',
    '99999999999999',
    'true',
    'x',
  ),
);

test('whatever the file says, what comes out is a valid configuration', () => {
  fc.assert(
    fc.property(fc.array(anyProperty), (pairs) => {
      const text = pairs.map(([word, value]) => `${word}=${value}`).join('\n');
      const members = [{ nodeId: 'n0', raftAddress: 'h:1' }];
      const isReplica = /^(brokerId|enableControllerMode)=/m.test(text);
      const choice = isReplica ? { ...CHOICE, nodeId: 'n0', members } : CHOICE;
      const imported = importBroker(propertiesOf(text), choice);
      equal(imported.words.length, new Set(pairs.map(([word]) => word)).size);
      const file = parseConfigFile('n.yaml', stringify(settingsOf(imported)));
      const settled = settle(BROKER_SETTINGS, { flags: {}, variables: {}, file });
      const problems =
        settled.kind === 'refused' ? settled.problems : brokerProblems(settled.values);
      deepEqual(problems, []);
      const own = parseConfigFile(
        's.yaml',
        stringify(settingsOf(importNamesrv(propertiesOf(text)))),
      );
      equal(settle(NAMESRV_SETTINGS, { flags: {}, variables: {}, file: own }).kind, 'settled');
    }),
  );
});

test('delay levels and the size of a body are carried over, as far as the settings go', () => {
  const imported = broker('messageDelayLevel=1s  30d\nmaxMessageSize=16777216');
  const { 'delay-levels': levels, 'body-size-bytes-max': sizeBytes } = settingsOf(imported);
  deepEqual([levels, sizeBytes], ['1s 30d', 6_291_456]);
  equal(wordOf(imported, 'maxMessageSize')?.isWarning, true);
  equal(wordOf(broker('messageDelayLevel=1s soon'), 'messageDelayLevel')?.verdict, 'invalid');
});

test('a broker keeps the machine room in its name', () => {
  equal(settingsOf(broker('brokerName=east@broker-a'))['group-id'], 'east@broker-a');
  equal(settingsOf(broker('brokerName=a@b@c'))['group-id'], 'a-b-c');
});
