import { fstatSync, readdirSync, statSync } from 'node:fs';

/** How many descriptors this process has of a file or directory. */
export function openCountOf(path: string): number {
  const want = statSync(path);
  return readdirSync('/dev/fd').filter((fd) => {
    try {
      const { dev, ino } = fstatSync(Number(fd));
      return dev === want.dev && ino === want.ino;
    } catch (error) {
      // That of the listing itself.
      if ((error as NodeJS.ErrnoException).code !== 'EBADF') throw error;
      return false;
    }
  }).length;
}
