/** A file to which lines are added, each durable when that is said of it. A line that a crash has cut is taken away. */
import { type FileHandle, open, readFile } from 'node:fs/promises';
import { attempting } from './disk-errors.ts';

export class LineFile {
  readonly path: string;
  readonly #handle: FileHandle;
  #sizeBytes: number;

  private constructor(path: string, handle: FileHandle, sizeBytes: number) {
    this.path = path;
    this.#handle = handle;
    this.#sizeBytes = sizeBytes;
  }

  /** Made when it is missing; its name is durable when the caller has synced the directory. @throws DiskError */
  static open(path: string): Promise<LineFile> {
    return attempting('open', path, async () => {
      const handle = await open(path, 'a', 0o600);
      try {
        const bytes = await readFile(path);
        const sizeBytes = bytes.lastIndexOf('\n') + 1;
        await handle.truncate(sizeBytes);
        return new LineFile(path, handle, sizeBytes);
      } catch (error) {
        await handle.close();
        throw error;
      }
    });
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** One call at a time. @throws DiskError */
  add(lines: readonly string[]): Promise<void> {
    return attempting('write', this.path, async () => {
      const bytes = Buffer.from(`${lines.join('\n')}\n`);
      await this.#handle.appendFile(bytes);
      await this.#handle.datasync();
      this.#sizeBytes += bytes.length;
    });
  }

  async close(): Promise<void> {
    await this.#handle.close();
  }
}
