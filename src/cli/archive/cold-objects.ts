/** `mq-raft archive cold`. It reads no object, because any of them may be cold. */
import { HEAD_NAME } from '../../store/archive/format/records.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { jsonLine } from '../output/json.ts';
import { plural, printable } from '../output/text.ts';
import { noArchiveAt, storeAt } from './access.ts';

export async function listCold(invocation: Invocation, url: string): Promise<CliExit> {
  const { environment, note, output, print } = invocation;
  const store = await storeAt(invocation, url);
  if (!(await store.list('')).includes(HEAD_NAME)) throw noArchiveAt(url);
  const lineOf = (key: string) =>
    output === 'json' ? jsonLine({ kind: 'coldObject', key }) : `${printable(key)}\n`;
  let count = 0;
  for await (const keys of store.coldKeys()) {
    count += keys.length;
    print(keys.map(lineOf).join(''));
    await environment.stdout.drained();
  }
  note(plural(count, 'cold object'));
  return CLI_EXIT.ok;
}
