/** A TCP port has 16 bits (RFC 9293, 3.1). */
export const PORT_MAX = 65_535;
