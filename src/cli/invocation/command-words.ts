/**
 * Splits the `--command` of a rolling restart into arguments, which are run without a shell. Only white space and the
 * placeholders in braces are special.
 */
import { usageError } from './cli-error.ts';

/** Values of the placeholders. */
export interface NodeWords {
  readonly node: string;
  /** Host of the node's raft address. */
  readonly host: string;
  /** The node's broker group. */
  readonly group: string;
}

const PLACE = /\{([^{}]*)\}/g;
const isKnown = (name: string): name is keyof NodeWords => ['node', 'host', 'group'].includes(name);

export interface NodeCommand {
  /** The command as it was given. */
  readonly text: string;
  /** It names no node or broker group, and so runs once for a machine. */
  readonly isForMachine: boolean;
  for(node: NodeWords): readonly string[];
}

/** @throws CliError (usage) */
export function parseCommand(text: string): NodeCommand {
  const words = text.split(/\s+/).filter((word) => word !== '');
  const places = [...text.matchAll(PLACE)].map(([, name = '']) => name);
  const strange = places.find((name) => !isKnown(name));
  if (strange !== undefined) {
    throw usageError(
      `--command: {${strange}} is not a placeholder`,
      'there are {node}, {host} and {group}',
    );
  }
  if (places.length === 0) {
    throw usageError(
      '--command has no placeholder, so it would be the same for every node',
      "for example --command 'ssh {host} sudo systemctl restart mq-raft-brokers.target'",
    );
  }
  return {
    text,
    isForMachine: places.every((name) => name === 'host'),
    for: (node) =>
      words.map((word) => word.replaceAll(PLACE, (_, name: keyof NodeWords) => node[name])),
  };
}

export { quoted, shellWord } from '../../base/shell-word.ts';
