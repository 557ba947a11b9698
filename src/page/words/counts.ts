/** Counts within sentences. */
export const plural = (count: number, one: string, many = `${one}s`): string =>
  `${count.toLocaleString('en')} ${count === 1 ? one : many}`;

export const number = (count: number): string => count.toLocaleString('en');
