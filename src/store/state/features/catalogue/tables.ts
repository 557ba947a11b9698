/**
 * What a broker group knows of the catalogue (ADR-24). The items themselves are in the ordinary tables of topics,
 * users and so on. These say which of them belong to the catalogue, and in which order they changed.
 */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import {
  type CataloguePhase,
  type CataloguePosition,
  PHASES,
} from '../../../../protocol/requests/catalogue.ts';
import {
  defineTable,
  type RowOf,
  textColumn,
  u32Column,
  u64Column,
} from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';

/** One row, or none. */
export const catalogueHead = defineTable({
  prefix: '5',
  name: 'catalogue head',
  since: LEVEL_OF.catalogue,
  topicAt: null,
  keyColumns: {},
  valueColumns: {
    home: textColumn,
    phase: textColumn,
    catalogueId: textColumn,
    version: u64Column,
    mark: u32Column,
    joining: textColumn,
    next: textColumn,
  },
});

export interface CatalogueHead extends CataloguePosition {
  readonly home: string;
  readonly phase: CataloguePhase;
  /**
   * Until the first copy is complete: `new` if the broker group had never served, else `used`. Afterwards empty. At the
   * home it is `used` while a log from before the founding takes the catalogue from a copy.
   */
  readonly joining: string;
  /** The key at which a whole copy goes on. */
  readonly next: string;
}

export const catalogueItems = defineTable({
  prefix: '6',
  name: 'catalogue items',
  since: LEVEL_OF.catalogue,
  topicAt: null,
  keyColumns: { key: textColumn },
  valueColumns: {
    id: u64Column,
    version: u64Column,
    standing: textColumn,
    note: textColumn,
    extendedUpTo: u32Column,
  },
});

/**
 * `version`: in a copy, the version of the catalogue that the row was last compared with.
 * `note`: what differs. `extendedUpTo`: a topic was offered to the broker groups up to this number.
 */
export type ItemRow = RowOf<typeof catalogueItems.valueColumns>;

export const STANDING = {
  /** The item matches the catalogue, and follows it. */
  same: 'same',
  /** The item had other settings when it was first compared with the catalogue, and keeps them. */
  kept: 'kept',
  /** A topic that may not be the catalogue's topic of that name. It does not even take the placement. */
  foreign: 'foreign',
  /** Only this broker group has the item. */
  own: 'own',
  /** Only the catalogue has the item. */
  missing: 'missing',
  /** A requirement that comes into force when every member can comply. */
  wanted: 'wanted',
} as const;

/** The last changes. Only the catalogue's own broker group has them. */
export const catalogueJournal = defineTable({
  prefix: '7',
  name: 'catalogue journal',
  since: LEVEL_OF.catalogue,
  topicAt: null,
  keyColumns: { version: u64Column },
  valueColumns: { key: textColumn, mark: u32Column },
});

export function catalogueHeadOf(tables: Tables): CatalogueHead | null {
  const row = tables.of(catalogueHead).get({});
  return row && { ...row, phase: PHASES.find((phase) => phase === row.phase) ?? 'none' };
}

/** A new broker group serves nothing, and is in no route, until it has the whole catalogue. */
export function awaitsCatalogue(tables: Tables): boolean {
  return tables.of(catalogueHead).get({})?.joining === 'new';
}

export type ItemKind =
  'topic' | 'group' | 'user' | 'quota' | 'setting' | 'broker-group' | 'requirement';

/** The name of a quota is its scope, name and measure. The one requirement is named `cluster`. */
export function itemKey(kind: ItemKind, ...name: readonly string[]): string {
  return [kind, ...name].join(' ');
}

export const REQUIREMENT_KEY = itemKey('requirement', 'cluster');

export function splitKey(key: string): { readonly kind: string; readonly name: string } {
  const at = key.indexOf(' ');
  return { kind: key.slice(0, Math.max(0, at)), name: key.slice(at + 1) };
}
