/** The JSON form of results: a contract with a version. 64-bit numbers are strings. */
export const API_VERSION = 'mq-raft/v1';

/** Adds the member `brokerGroup` to every object that begins a line. */
export function withBrokerGroup(lines: string, brokerGroup: string): string {
  const member = `"brokerGroup":${JSON.stringify(brokerGroup)},`;
  return lines.replace(/^\{"apiVersion":"[^"]*",/gm, (start) => start + member);
}

/** One object, one line. */
export function jsonLine(value: object): string {
  return `${JSON.stringify({ apiVersion: API_VERSION, ...value })}\n`;
}
