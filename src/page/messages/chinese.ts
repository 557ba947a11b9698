/**
 * Translates text that has no reason code: answers of versions up to 0.3.0, and the history that they wrote. It is matched
 * against templates (templates.ts). All other text is worded by its code (../reason-text.ts).
 *
 * A template has `{}` for each value. In the translation `{1}` is the first value unchanged, and `<1>` the first value
 * translated in turn. Users' text is always `{1}`. A sentence that fits no template stays English.
 */
import { CHINESE } from './templates.ts';

/** Bounds the templates that are tried for one sentence, whatever it quotes. */
const MATCHES_MAX = 200;
const HAN = /\p{Script=Han}/u;
/** Words, as opposed to a name, a number, a size or a list of them. */
const PROSE = /(?<!,) [a-z]{2,}(?![\w-])|; /;
const SEPARATORS = { '; ': '；', '. ': '。', ', ': '，' };

/** The templates, most specific first. */
const TEMPLATES = Object.entries(CHINESE)
  .map(([english, chinese]) => ({ pieces: english.split('{}'), chinese }))
  .sort((a, b) => b.pieces.join('').length - a.pieces.join('').length);

export function toChinese(message: string): string {
  let matchCount = 0;
  const translate = (text: string): string => {
    for (const { chinese, pieces } of TEMPLATES) {
      const values = valuesIn(text, pieces);
      if (values === null || !fit(values, pieces, chinese)) continue;
      if (++matchCount > MATCHES_MAX) return text;
      const made = chinese.replace(/\{(\d)\}|<(\d)>/g, (_, plain?: string, nested?: string) => {
        const value = values[Number(plain ?? nested) - 1] ?? '';
        return nested === undefined ? value : translate(value);
      });
      if (HAN.test(made)) return made;
    }
    const [english, chinese] =
      Object.entries(SEPARATORS).find(([each]) => text.includes(each)) ?? [];
    if (english === undefined) return text;
    // A full stop belongs to the template of its sentence.
    const isStop = english === '. ';
    const parts = text.split(isStop ? /(?<=\.) / : english).map(translate);
    return parts.some((part) => HAN.test(part)) ? parts.join(isStop ? ' ' : chinese) : text;
  };
  return translate(message);
}

/** Each value ends where the next piece is first found. null: the text has another form. */
function valuesIn(text: string, [first = '', ...others]: readonly string[]): string[] | null {
  if (others.length === 0) return text === first ? [] : null;
  const last = others.at(-1) ?? '';
  if (!text.startsWith(first) || !text.endsWith(last)) return null;
  const values: string[] = [];
  let at = first.length;
  for (const piece of others.slice(0, -1)) {
    const end = text.indexOf(piece, at);
    if (end < 0) return null;
    values.push(text.slice(at, end));
    at = end + piece.length;
  }
  const end = text.length - last.length;
  return at > end ? null : [...values, text.slice(at, end)];
}

/** Keeps a short template from swallowing the clauses around it. */
function fit(values: readonly string[], pieces: readonly string[], chinese: string): boolean {
  return values.every((value, at) => {
    const before = pieces[at] ?? '';
    if (/("|mq-raft [a-z -]*)$/.test(before)) return true;
    if (!chinese.includes(`<${at + 1}>`)) return !PROSE.test(value);
    return !value.includes('; ') || /(: |\()$/.test(before) || /^[;:] /.test(pieces[at + 1] ?? '');
  });
}
