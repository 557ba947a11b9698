/** Lets a worker see where the main thread hangs. The inspector interrupts even an endless loop, and opens no port. */
import { Session } from 'node:inspector';

const ANSWER_MS_MAX = 2_000;
/** Runs on top of the interrupted code. The first two lines of its stack are its own. */
const STACK_EXPRESSION = String.raw`new Error().stack.split('\n').slice(2).join('\n')`;

/** For a process that is about to end. @returns null if the thread does not answer, as in native code */
export function mainThreadStack(): Promise<string | null> {
  return new Promise((resolve) => {
    setTimeout(resolve, ANSWER_MS_MAX, null);
    const session = new Session();
    session.connectToMainThread();
    session.post('Runtime.evaluate', { expression: STACK_EXPRESSION }, (error, answer) => {
      session.disconnect();
      resolve(error === null ? String(answer.result.value) : error.message);
    });
  });
}
