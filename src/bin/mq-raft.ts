#!/usr/bin/env node
import { EXIT_CODE } from '../base/errors.ts';
import { runCliProcess } from '../node/terminal/cli-process.ts';

runCliProcess().catch((error: unknown) => {
  const text = error instanceof Error ? error.stack : String(error);
  process.stderr.write(`mq-raft stopped because of an internal error: ${text}\n`);
  process.exit(EXIT_CODE.invariantBroken);
});
