/** Node ids and members on the command line. */
import { NODE_ID, NodeId } from '../../base/units.ts';
import { usageError } from './cli-error.ts';
import { parseList } from './lists.ts';
import { parseAddress } from './target.ts';

export function nodeIdOf(name: string): NodeId {
  if (NODE_ID.test(name)) return NodeId(name);
  throw usageError(`'${name}' is not a valid node id`, '1 to 64 of A-Z a-z 0-9 _ -');
}

/** Parses `n1=host:port,n2=host:port`. */
export function parseMembers(option: string, text: string) {
  const members = parseList(option, text).map((item) => {
    const cut = item.indexOf('=');
    if (cut < 1) throw usageError(`${option}: '${item}' is not id=host:port`);
    const raftAddress = parseAddress(option, item.slice(cut + 1));
    return { nodeId: nodeIdOf(item.slice(0, cut)), raftAddress };
  });
  if (new Set(members.map(({ nodeId }) => nodeId)).size < members.length)
    throw usageError(`${option} names a node twice`);
  if (new Set(members.map(({ raftAddress }) => raftAddress)).size < members.length)
    throw usageError(`${option} has an address twice`);
  return members;
}
