/** Single key presses from the terminal, for full-screen commands. */
import type { Keyboard } from '../../cli/invocation/environment.ts';

const CTRL_C = '\u0003';
const DEFAULT_ROWS = 24;

export const terminalKeyboard: Keyboard = {
  rows: () => process.stdout.rows || DEFAULT_ROWS,
  listen: ({ onKey, onResize }) => {
    const { stdin, stdout } = process;
    const onData = (keys: Buffer): void => {
      for (const key of keys.toString()) {
        // In raw mode the terminal sends no signal.
        if (key === CTRL_C) process.emit('SIGINT');
        else onKey(key);
      }
    };
    stdin.setRawMode(true).on('data', onData);
    stdout.on('resize', onResize);
    return () => {
      stdout.off('resize', onResize);
      stdin.setRawMode(false).off('data', onData).pause();
    };
  },
};
