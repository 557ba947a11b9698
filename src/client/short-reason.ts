/** Shortens gRPC's long connection errors to their cause. */
const WORDS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'nobody listens there',
  ECONNRESET: 'the connection broke',
  ENOTFOUND: 'there is no such host',
  EHOSTUNREACH: 'the host is unreachable',
  ENETUNREACH: 'the network is unreachable',
  ETIMEDOUT: 'the host does not answer',
};

/** @returns the text as it is when it names no cause that is known. */
export function shortReason(text: string): string {
  if (text.includes('does not implement the method /mqraft.NameServer')) {
    return 'this is not the port of a name server (9876 by default); give brokers with --endpoints';
  }
  if (/Last error: (Protocol error|Failed to connect)/.test(text)) {
    return 'the connection was not accepted; check TLS and the port (by default 10912 for a broker, 9876 for a name server)';
  }
  const code = /\bE[A-Z]{5,}\b/.exec(text)?.[0] ?? '';
  const words = WORDS[code];
  return words === undefined ? text : `${words} (${code})`;
}
