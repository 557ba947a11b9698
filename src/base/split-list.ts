/** The items of a list that a person wrote. Commas, white space or, as in RocketMQ, semicolons separate them. */
export function splitList(text: string): string[] {
  return text.split(/[\s,;]+/).filter((item) => item !== '');
}
