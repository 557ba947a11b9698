/** Downloads and builds the clients and the released programs of `npm test` ahead of it, so that this does not count against a test's time limit. */
import { buildReleasedPrograms } from '../upgrade/released-program.ts';
import { classicJavaProgram, javaProgram, pythonProgram, rustProgram } from './foreign-programs.ts';

for (const prepare of [
  () => javaProgram('5.2.2'),
  () => classicJavaProgram('4.9.8'),
  () => classicJavaProgram('5.5.0'),
  pythonProgram,
  rustProgram,
]) {
  const program = await prepare();
  process.stdout.write(
    typeof program === 'string' ? `skipped: ${program}\n` : `ready: ${program.name}\n`,
  );
}
buildReleasedPrograms();
