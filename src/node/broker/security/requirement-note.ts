/**
 * The file `required` holds the latest security requirement that this node has seen. It applies while derived state is
 * unavailable or behind.
 */
import { CorruptionError, FatalError } from '../../../base/errors.ts';
import type { Disk } from '../../../io/disk.ts';
import { type Requirement, requirement } from '../../../protocol/requests/security.ts';
import { ByteReader, ByteWriter } from '../../../protocol/wire/protobuf-bytes.ts';
import { MessageShape } from '../../../protocol/wire/record-fields.ts';

const shape = new MessageShape(requirement);

/** The note is durable when the promise resolves. */
export function noteRequirement(disk: Disk, directory: string, value: Requirement): Promise<void> {
  const writer = new ByteWriter('call');
  shape.writeFields(writer, value);
  return disk.writeFile(pathIn(directory), writer.take());
}

/** @throws FatalError when the file cannot be understood */
export async function notedRequirement(disk: Disk, directory: string): Promise<Requirement | null> {
  const path = pathIn(directory);
  const sizeBytes = await disk.sizeOf(path);
  if (sizeBytes === null) return null;
  const bytes = Buffer.from(await disk.read(path, 0, sizeBytes));
  try {
    // The shape guarantees the fields of a Requirement.
    return shape.readFields(new ByteReader(bytes, 0, sizeBytes, 'call'), sizeBytes) as Requirement;
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    throw new FatalError(
      'identityRefused',
      `Cannot start: ${path} is damaged, so this node does not know what security its broker group requires. Copy the file from another member`,
      { cause: error },
    );
  }
}

function pathIn(directory: string): string {
  return `${directory}/required`;
}
