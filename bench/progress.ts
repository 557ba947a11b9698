/** Writes to standard error, so that standard output has only the results. */
export function progress(text: string): void {
  console.error(`${process.uptime().toFixed(0).padStart(4)} s  ${text}`);
}
