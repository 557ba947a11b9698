/** Ports for servers that start later. The kernel could give a free ephemeral port to a relay or a connection meanwhile. */
import { reservePorts } from '../../interop/helpers/port-block.ts';

const unused: number[] = [];

export async function takePorts(count: number): Promise<readonly number[]> {
  while (unused.length < count) unused.push(...(await reservePorts()));
  return unused.splice(0, count);
}
