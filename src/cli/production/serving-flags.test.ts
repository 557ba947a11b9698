import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { aTicket } from '../../../test/cli/memory-group.ts';
import { BROKER_SETTINGS, brokerProblems } from '../../config/broker-settings.ts';
import { parseCommandLine } from '../../config/command-line.ts';
import { settle } from '../../config/resolve-settings.ts';
import { ticketText } from '../change/plan-output.ts';
import { plainPaint } from '../output/text.ts';
import { servingFlags } from './serving-flags.ts';

test('a node is told where to serve, and the name servers that it can reach', () => {
  const both = ['127.0.0.1:9876', '10.0.0.9:9876'];
  deepEqual(servingFlags('10.0.0.4:10912', both, null), {
    listen: '--grpc 0.0.0.0:8081 --http 0.0.0.0:9910',
    advertise: '--advertise-grpc 10.0.0.4:8081 --advertise-http 10.0.0.4:9910',
    nameServers: '--namesrv 10.0.0.9:9876',
  });
  deepEqual(servingFlags('10.0.0.4:10912', ['127.0.0.1:9876'], 2), {
    listen: '--grpc 0.0.0.0:8083 --http 0.0.0.0:9912',
    advertise: '--advertise-grpc 10.0.0.4:8083 --advertise-http 10.0.0.4:9912',
    nameServers: null,
  });
  // Beside others on one machine it takes the ports after its raft port.
  deepEqual(servingFlags('127.0.0.1:10942', ['127.0.0.1:9876'], null), {
    listen: '--grpc 127.0.0.1:10943 --http 127.0.0.1:10944',
    advertise: null,
    nameServers: '--namesrv 127.0.0.1:9876',
  });
});

test('a broker accepts the line that `member add` prints', () => {
  for (const raftAddress of ['10.0.0.4:10912', 'mq4.example:10912', '127.0.0.1:10942']) {
    const text = ticketText(
      { ...aTicket, raftAddress, token: 'T'.repeat(32) },
      ['10.0.0.9:9876'],
      0,
      80,
      plainPaint,
    );
    const line = parseCommandLine(
      BROKER_SETTINGS,
      text
        .slice(text.indexOf('--node-id'))
        .trim()
        .split(/[\s\\]+/),
      {},
    );
    ok(line.kind === 'flags');
    const settled = settle(BROKER_SETTINGS, { flags: line.flags, variables: {}, file: null });
    deepEqual(settled.kind === 'settled' ? brokerProblems(settled.values) : settled.problems, []);
  }
});
