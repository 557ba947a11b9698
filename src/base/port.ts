/** A TCP port has 16 bits (RFC 9293, 3.1). */
export const PORT_MAX = 65_535;

/** The port of `host:port`, where an IPv6 address has brackets; null if the text has another form. */
export function portIn(address: string): number | null {
  const digits = /^(?:[^\s:[\]]+|\[[0-9A-Fa-f:.]+\]):(\d{1,5})$/.exec(address)?.[1];
  return digits === undefined ? null : Number(digits);
}
