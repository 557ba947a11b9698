/** The official Node client without its log. */
import { createRequire } from 'node:module';

const quiet = (): void => undefined;
export const quietLogger = { debug: quiet, info: quiet, warn: quiet, error: quiet, close: quiet };
// Parts of the client ignore the logger they are given and open a log file in the home directory,
// with a timer that keeps the process alive for ever. Nothing else of it is touched.
createRequire(import.meta.url)('rocketmq-client-nodejs/dist/client/Logger.js').getDefaultLogger =
  () => quietLogger;
