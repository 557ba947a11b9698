/** JSON lines on standard error, one per decision; never bodies of messages. */
import { setLogger as setGrpcLogger } from '@grpc/grpc-js';
import { type Logger, pino } from 'pino';
import { LineOutput, STDERR } from '../../io/node/process/line-output.ts';

export type { Logger };

let onGap = (_lineCount: number): void => undefined;

/** Servers write to standard error only through this, because any other way could block. */
export const standardError = new LineOutput(STDERR, { onGap: (lineCount) => onGap(lineCount) });

const RECENT_CHARACTERS_MAX = 256 * 1024;
const recent = { lines: [] as string[], characterCount: 0 };

/** The end of this process's log, for support bundles. */
export function recentLog(): string {
  return recent.lines.join('');
}

function write(line: string): void {
  standardError.write(line);
  recent.lines.push(line);
  recent.characterCount += line.length;
  while (recent.characterCount > RECENT_CHARACTERS_MAX) {
    recent.characterCount -= recent.lines.shift()?.length ?? 0;
  }
}

/** Creates the one logger of a server process. It takes over what Node and gRPC would print themselves. */
export function createLogger(level: string, fields: Readonly<Record<string, string>>): Logger {
  const options = {
    level,
    base: fields,
    timestamp: pino.stdTimeFunctions.isoTime,
    formatters: { level: (label: string) => ({ level: label }) },
  };
  const logger = pino(options, { write });
  onGap = (lineCount) => {
    const words = 'Log lines were dropped here: the output was blocked or failed';
    logger.warn({ event: 'log.lines_dropped', lineCount }, words);
  };
  process.on('exit', () => standardError.end());
  process.removeAllListeners('warning');
  process.on('warning', (warning) => {
    logger.warn({ event: 'process.warning', name: warning.name }, warning.message);
  });
  const onGrpcError = (...words: readonly unknown[]): void => {
    logger.error({ event: 'grpc.error' }, words.join(' '));
  };
  setGrpcLogger({ error: onGrpcError });
  return logger;
}
