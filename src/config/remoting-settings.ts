/** Settings of a broker for RocketMQ 4 clients. */
import * as z from 'zod';
import { listenAddress, peerAddress } from './common-settings.ts';
import { setting } from './setting.ts';

/** RocketMQ's default. */
export const REMOTING_PORT = 10_911;

export const remotingSettings = {
  remoting: setting({
    form: 'text',
    value: 'ip:port|off',
    schema: z.union([z.literal('off'), listenAddress]).nullable(),
    standard: null,
    standardText: 'port 10911 on the grpc host; off, with a warning, if it is in use',
    help: 'listen address for RocketMQ 4 clients',
    more: 'Clients discover it through the name servers. `off` disables the port.',
    example: '0.0.0.0:10911',
  }),
  'advertise-remoting': setting({
    form: 'text',
    value: 'host:port',
    schema: peerAddress.nullable(),
    standard: null,
    standardText: 'the advertise-grpc host with the remoting port',
    help: 'address given to RocketMQ 4 clients',
    more: 'See advertise-grpc.',
    example: 'mq1.example.com:10911',
  }),
} as const;
