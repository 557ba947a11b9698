/** Preloaded with `--import shifted-clock.js?MILLISECONDS`: shifts the wall clock of a process. */
const shiftMs = Number(new URL(import.meta.url).search.slice(1));
const realNow = Date.now;
Date.now = () => realNow() + shiftMs;
globalThis.Date = new Proxy(Date, {
  construct: (target, args) => Reflect.construct(target, args.length === 0 ? [Date.now()] : args),
});
