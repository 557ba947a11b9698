/** The catalogue's list of broker groups, for readers on the path of every request. */
import type { Tables } from '../../tables/tables.ts';
import { brokerGroups } from './broker-groups.ts';

/** @returns a reader that gives the same array until a row changes */
export function listedGroups(state: { readonly tables: Tables }) {
  const read = () => {
    const table = state.tables.of(brokerGroups);
    return { table, version: table.version, rows: [...table.rows()] };
  };
  let known = read();
  return () => {
    const table = state.tables.of(brokerGroups);
    if (table !== known.table || table.version !== known.version) known = read();
    return known.rows;
  };
}
