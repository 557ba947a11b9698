import { deepEqual } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { endpointsOf } from './addresses.ts';
import { type ClientSoftware, endpointsWithOthers } from './dialing.ts';

const OWN = '10.0.0.1:8081';
const SECOND = '10.0.0.2:8081';

const THIRD = '10.0.0.3:8081';

const CLIENTS: readonly (readonly [software: string, hosts: readonly string[]])[] = [
  ['JAVA 5.0.5 grpc-java-netty/1.50.0', ['10.0.0.1', '10.0.0.2']],
  ['PYTHON 5.1.2 grpc-python-asyncio/1.76.0', ['10.0.0.1', '10.0.0.2']],
  ['PYTHON 5.1.2 grpc-python-asyncio/1.76.0 https', ['10.0.0.1']],
  ['GO 5.1.4 grpc-go/1.72.0 https', ['10.0.0.1', '10.0.0.2']],
  ['GO 5.2.0 grpc-go/1.72.0', ['10.0.0.1', '10.0.0.2']],
  ['GO 5.0.1-rc1 grpc-go/1.72.0', ['10.0.0.1']],
  ['HTTP 1.0.8 grpc-node-js/1.14.7', ['ipv4:10.0.0.1', '10.0.0.2', '10.0.0.3']],
  ['HTTP 1.0.9 grpc-node-js/1.14.7', ['10.0.0.1']],
  ['HTTP 1.0.8 curl/8', ['10.0.0.1']],
  ['HTTP  grpc-node-js/1.14.7', ['10.0.0.1']],
  ['CPP 5.1.1 grpc-c++/1.46.3', ['10.0.0.1']],
  ['  ', ['10.0.0.1']],
];

describe('an entry of a route', () => {
  for (const [software, hosts] of CLIENTS) {
    test(`has ${hosts.join(' and ')} for "${software}"`, () => {
      deepEqual(hostsFor(software, OWN, SECOND, THIRD), hosts);
    });
  }

  for (const [own, second, why] of [
    ['mq1.example:8081', 'mq2.example:8081', 'clients refuse a list of names'],
    [OWN, 'mq2.example:8081', 'the scheme is that of all addresses'],
    [OWN, OWN, 'there is no other node'],
    ['[2001:db8::1]:8081', '[2001:db8::2]:8081', 'clients write IPv6 addresses without brackets'],
  ] as const) {
    test(`has one address when ${why}`, () => {
      deepEqual(hostsFor('JAVA 5.0.5 grpc-java-netty/1.50.0', own, second).length, 1);
    });
  }
});

function hostsFor(software: string, own: string, ...others: string[]): readonly string[] {
  const following = others.map((each) => endpointsOf(each)!);
  const endpoints = endpointsWithOthers(endpointsOf(own)!, following, named(software));
  return endpoints.addresses.map(({ host }) => host);
}

function named(text: string): ClientSoftware {
  const [language = '', version = '', grpcLibrary = '', scheme = 'http'] = text.split(' ');
  return { language, version, grpcLibrary, isEncrypted: scheme === 'https' };
}
