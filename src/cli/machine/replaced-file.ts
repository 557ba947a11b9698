/** The cluster file after a machine or its disk has been replaced. Only the words that change are touched. */
import type * as Yaml from 'yaml';
import { loadYaml, parseYaml } from '../../config/yaml-file.ts';

export interface Replacement {
  readonly from: string;
  /** Equal to `from` for a new disk. */
  readonly to: string;
  /** The ids of present and removed nodes. */
  readonly usedIds: readonly string[];
}

/** @param text a valid cluster file */
export function replacedFile(text: string, { from, to, usedIds }: Replacement): string {
  const { isMap, isScalar, isSeq, visit } = loadYaml();
  const source = text.replace(/\r\n?/g, '\n');
  const { document } = parseYaml(source, 'failsafe');
  const edits = new Map<Yaml.Scalar, string>();
  const used = [...usedIds];
  const isThere = (node: unknown): node is Yaml.Scalar =>
    isScalar(node) && splitAddress(node.value).machine === from;
  const move = (node: Yaml.Scalar): void => {
    if (to !== from) edits.set(node, to + splitAddress(node.value).port);
  };
  visit(document.get('broker-groups', true) as Yaml.Node, {
    Pair: (_, { key, value }) => {
      const isNodes = isScalar(key) && (key.value === 'voters' || key.value === 'standbys');
      for (const node of isNodes && isMap(value) ? value.items : []) {
        if (!isThere(node.value) || !isScalar(node.key)) continue;
        const nodeId = nextId(String(node.key.value), used);
        used.push(nodeId);
        edits.set(node.key, nodeId);
        move(node.value);
      }
    },
  });
  const [machines, nameServers] = ['machines', 'name-servers'].map((key) => document.get(key));
  const keys = isMap(machines) ? machines.items.map(({ key }) => key) : [];
  // A new machine that is listed already keeps its own region and zone.
  const isListed = keys.some((key) => isScalar(key) && splitAddress(key.value).machine === to);
  const places = [...(isListed ? [] : keys), ...(isSeq(nameServers) ? nameServers.items : [])];
  for (const place of places) if (isThere(place)) move(place);
  return [...edits]
    .map(([{ range }, word]) => ({ range: range!, word })) // a parsed node has a range
    .sort((a, b) => b.range[0] - a.range[0])
    .reduce(
      (rest, { range: [start, end], word }) =>
        rest.slice(0, start) + (word.startsWith('[') ? `'${word}'` : word) + rest.slice(end),
      source,
    );
}

/** Gives the form of `machineOf`. The port keeps its colon, and may be empty. */
function splitAddress(value: unknown) {
  const text = String(value);
  const [, host = `[${text}]`, port = ''] = /^(\[.*\]|[^:]*)(:\d+)?$/.exec(text) ?? [];
  return { machine: host.toLowerCase(), port };
}

/** After n1, n2 and n3-b comes n4. */
function nextId(old: string, used: readonly string[]): string {
  const partsOf = (id: string) => {
    const [, stem = id, number = '1', suffix = ''] = /^(.*?)(\d+)(-[a-z]+)?$/.exec(id) ?? [];
    return { stem, number: BigInt(number), suffix };
  };
  const { stem, number, suffix } = partsOf(old);
  const highest = used
    .map(partsOf)
    .reduce((max, each) => (each.stem === stem && each.number > max ? each.number : max), number);
  return `${stem}${highest + 1n}${suffix}`;
}
