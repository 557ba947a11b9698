/** Settings and schemas that both server processes have. */
import * as z from 'zod';
import { PORT_MAX, portIn } from '../base/port.ts';
import { parseHostAddress } from '../protocol/message/host-address.ts';
import { type Problem, problem } from './problem.ts';
import { flagOf, setting, type ValuesOf } from './setting.ts';

export const word = z
  .string('must be a word')
  .regex(/^[A-Za-z0-9_-]{1,64}$/, 'must be 1 to 64 of A-Z a-z 0-9 _ -');

export const wholeBytes = z
  .number('must be a number of bytes')
  .int('must be a whole number of bytes');

/** A host name is resolved on every use. IPv6 literals are written in brackets. */
export const peerAddress = z
  .string('must be host:port')
  .refine((text) => portIn(text) !== null, { error: 'must be host:port', abort: true })
  .refine((text) => (portIn(text) ?? 0) <= PORT_MAX, `must have a port up to ${PORT_MAX}`);

/** Must be an IP literal, because it is stored in messages as their store host. */
export const listenAddress = peerAddress.refine(
  (text) => parseHostAddress(text) !== null,
  'must be ip:port, not a host name',
);

/** Whether only this machine can reach a listener at `host:port`. */
export function isLocalAddress(address: string): boolean {
  return /^(127\.|localhost:|\[::1\])/.test(address);
}

export const supervised = setting({
  form: 'switch',
  value: 'true|false',
  schema: z.boolean('must be true or false'),
  standard: false,
  help: 'stop when standard input closes',
  more: 'The process then exits whenever the parent that holds the pipe dies.',
  example: 'true',
});

export const logLevel = setting({
  form: 'text',
  value: 'level',
  schema: z.enum(
    ['debug', 'info', 'warn', 'error', 'silent'],
    'must be debug, info, warn, error or silent',
  ),
  standard: 'info',
  help: 'debug, info, warn, error or silent',
  more: 'Logs are JSON lines on standard error. Message bodies are never logged.',
  example: 'warn',
});

export const filePath = z.string('must be a path').min(1, 'must be a path').nullable();

/** TLS settings, shared by all ports of a server process. */
export const tlsSettings = {
  'tls-mode': setting({
    form: 'text',
    value: 'permissive|required|off',
    schema: z.enum(['permissive', 'required', 'off'], 'must be permissive, required or off'),
    standard: 'permissive',
    help: 'TLS on all ports: permissive, required or off',
    more: 'permissive accepts plain text and TLS on the same port. required refuses plain text and uses TLS to other nodes and name servers. off disables TLS. docs/tls.md describes how to switch without an outage.',
    example: 'required',
  }),
  'tls-cert': setting({
    form: 'text',
    value: 'file',
    schema: filePath,
    standard: null,
    standardText: 'a generated self-signed certificate',
    help: 'certificate of this server and its chain, PEM',
    more: 'Reloaded when it changes. With a certificate, a permissive node uses TLS to peers and name servers that accept it. Official clients accept a self-signed certificate by default.',
    example: '/etc/mq-raft/tls/server.crt',
  }),
  'tls-key': setting({
    form: 'text',
    value: 'file',
    schema: filePath,
    standard: null,
    standardText: 'none',
    help: 'private key of tls-cert, PEM, without a passphrase',
    more: 'RSA or elliptic curve, PKCS#1 or PKCS#8.',
    example: '/etc/mq-raft/tls/server.key',
  }),
  'tls-ca': setting({
    form: 'text',
    value: 'file',
    schema: filePath,
    standard: null,
    standardText: 'tls-cert itself, and the public authorities that Node.js knows',
    help: 'certificate authorities to trust, PEM',
    more: "A server's certificate must match the host name or address used to reach it.",
    example: '/etc/mq-raft/tls/ca.crt',
  }),
  'tls-crl': setting({
    form: 'text',
    value: 'file',
    schema: filePath,
    standard: null,
    standardText: 'none',
    help: "revocation lists of your company's authority, PEM or DER",
    more: 'It adds to what `mq-raft cert revoke` has revoked, and is reloaded every 10 seconds.',
    example: '/etc/mq-raft/tls/ca.crl',
  }),
  'tls-client-auth': setting({
    form: 'text',
    value: 'off|optional|nodes',
    schema: z.enum(['off', 'optional', 'nodes'], 'must be off, optional or nodes'),
    standard: 'off',
    help: 'client certificates: off, optional, or required from nodes (mutual TLS)',
    more: 'optional: a certificate issued by tls-ca identifies a user or a node. nodes: in addition, replication and registration with a name server require a node certificate. Clients may always connect without one. `mq-raft cert` creates the certificates.',
    example: 'nodes',
  }),
} as const;

export type TlsValues = ValuesOf<typeof tlsSettings>;

/** Problems that involve several TLS settings. */
export function tlsProblems(values: TlsValues): readonly Problem[] {
  const { 'tls-mode': mode, 'tls-cert': cert, 'tls-key': key } = values;
  if (cert !== null && key === null) {
    return [problem('tls-key', 'tls-cert requires tls-key', `give ${flagOf('tls-key')}`)];
  }
  if (key !== null && cert === null) {
    const hint = `give ${flagOf('tls-cert')}`;
    return [problem('tls-cert', 'tls-key requires tls-cert', hint)];
  }
  if (mode === 'required' && cert === null) {
    const what = 'tls-mode required needs a certificate that other nodes trust';
    return [problem('tls-cert', what, `give ${flagOf('tls-cert')} and ${flagOf('tls-key')}`)];
  }
  if (
    values['tls-client-auth'] !== 'off' &&
    (mode === 'off' || cert === null || values['tls-ca'] === null)
  ) {
    const what =
      'client certificates need tls-cert, tls-key, tls-ca, and a tls-mode other than off';
    return [problem('tls-client-auth', what, 'create the files with `mq-raft cert`')];
  }
  return [];
}
