/**
 * While a run lasts nothing may ask the real world for time or chance: a run would no longer be a
 * function of its seed. Whoever does gets an exception, and the run a violation.
 *
 * Nonces and ids come straight from `node:crypto`, and reach the log. They are the same in every run.
 */
import nodeCrypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { Prng } from '../prng.ts';

const TIMERS = ['setTimeout', 'setInterval'] as const;

/** @returns takes the trap away */
export function setRealTimeTrap(onTouch: (what: string) => void): () => void {
  const touch = (what: string) => (): never => {
    onTouch(what);
    throw new Error(`${what} is not for a simulated node`);
  };
  const undo: (() => void)[] = [];
  const put = (holder: object, name: string, value: unknown) => {
    const original = Object.getOwnPropertyDescriptor(holder, name);
    Object.defineProperty(holder, name, { value, configurable: true, writable: true });
    undo.push(() => {
      if (original === undefined) Reflect.deleteProperty(holder, name);
      else Object.defineProperty(holder, name, original);
    });
  };
  const replace = (holder: object, name: string, what: string) => put(holder, name, touch(what));
  replace(Date, 'now', 'Date.now');
  replace(Math, 'random', 'Math.random');
  replace(performance, 'now', 'performance.now');
  replace(crypto, 'randomUUID', 'crypto.randomUUID');
  replace(crypto, 'getRandomValues', 'crypto.getRandomValues');
  for (const name of TIMERS) replace(globalThis, name, name);
  const nonces = new Prng(0, 'nonces');
  put(nodeCrypto, 'randomBytes', (length: number) =>
    Buffer.from(Array.from({ length }, () => nonces.below(256))),
  );
  put(nodeCrypto, 'randomUUID', () => nodeCrypto.randomBytes(16).toString('hex'));
  syncBuiltinESMExports();
  const RealDate = Date;
  const trapped = new Proxy(RealDate, {
    construct(target, args, newTarget) {
      if (args.length === 0) touch('new Date')();
      return Reflect.construct(target, args, newTarget) as object;
    },
  });
  globalThis.Date = trapped;
  return () => {
    globalThis.Date = RealDate;
    for (const step of undo.reverse()) step();
    syncBuiltinESMExports();
  };
}
