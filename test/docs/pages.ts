/** The Markdown pages and their command blocks. docs/TESTING.md describes the markers. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';

export const PAGES: readonly string[] = [
  'README.md',
  'README.zh-CN.md',
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'SECURITY.md',
  ...readdirSync('docs', { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => join('docs', name)),
];

const FOR_CONTRIBUTORS =
  /^(CONTRIBUTING\.md|docs\/((ARCHITECTURE|TESTING|raft|fault-report)\.md|(adr|format|internals|testing)\/.*))$/;

export const CONTRIBUTORS_PAGES = PAGES.filter((page) => FOR_CONTRIBUTORS.test(page));
export const USERS_PAGES = PAGES.filter((page) => !FOR_CONTRIBUTORS.test(page));

export interface PageCommand {
  /** As typed, without the prompt. */
  readonly text: string;
  /** From a line `[exit N]` in its output; otherwise 0. */
  readonly exit: number;
}

export interface CommandBlock {
  readonly line: number;
  /** The text between the fences. */
  readonly body: string;
  /** Commands follow a `$ ` prompt, and the other lines are output. */
  readonly isTranscript: boolean;
  readonly commands: readonly PageCommand[];
  /** Hidden commands that run first. */
  readonly setup: readonly string[];
  /** Why the pages' own test does not run it; null if it does. */
  readonly marker: { readonly kind: string; readonly text: string } | null;
}

const BLOCK = /((?:^ *<!--.*-->\n+)*)^( *)```(\w*)\n([\s\S]*?)^ *```$/gm;
const MARKER = /<!-- (not run|run by|run): (.+?) -->/;
const PAGE_MARKER = /^<!-- (not run|run by) \(whole page\): (.+?) -->/m;
const SHELLS: readonly string[] = ['sh', 'bash', 'shell', 'console'];
/** Recognises commands in a block that names no language. */
const COMMAND_START = /^(\$|mq-raft\S*|npm|npx|node|kubectl|docker|curl|apt-get|sudo) \S/m;

export function commandBlocksOf(page: string): readonly CommandBlock[] {
  return [...page.matchAll(BLOCK)].flatMap((found): readonly CommandBlock[] => {
    const [, comments = '', indent = '', language = '', body = ''] = found;
    const text = body.replaceAll(new RegExp(`^${indent}`, 'gm'), '');
    if (language === '' ? !COMMAND_START.test(text) : !SHELLS.includes(language)) return [];
    const isTranscript = /^\$ /m.test(text);
    const [, kind, reason = ''] = MARKER.exec(comments) ?? PAGE_MARKER.exec(page) ?? [];
    return [
      {
        line: page.slice(0, found.index + comments.length).split('\n').length,
        body,
        isTranscript,
        commands: commandsOf(text, isTranscript),
        setup: comments.match(/(?<=<!-- setup: ).+(?= -->)/g) ?? [],
        marker: kind === undefined ? null : { kind, text: reason },
      },
    ];
  });
}

function commandsOf(body: string, isTranscript: boolean): readonly PageCommand[] {
  const lineEnd = /(?<!\\)\n/;
  const parts = isTranscript ? body.split(/^\$ /m).slice(1) : body.split(lineEnd);
  return parts
    .filter((part) => !/^\s*(#|$)/.test(part))
    .map((part) => ({
      text: part.split(lineEnd)[0] ?? '',
      exit: Number(/^\[exit (\d+)\]$/m.exec(part)?.[1] ?? 0),
    }));
}
