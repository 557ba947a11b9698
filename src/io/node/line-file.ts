/** An append-only file of lines, each durable once `add` resolves. A line torn by a crash is removed. */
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

  /** Creates the file if needed. The caller must sync the directory to make its name durable. @throws DiskError */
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
