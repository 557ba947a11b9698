/** Says in words how a broker group's item differs from the catalogue's. */

import type {
  CatalogueDifference,
  CatalogueItem,
} from '../../../../protocol/requests/catalogue.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import {
  catalogueItems,
  REQUIREMENT_KEY,
  STANDING,
  splitKey,
} from '../../../../store/state/features/catalogue/tables.ts';
import { openSecret } from '../../../common/secret-seal.ts';
import { CATALOGUE } from './limits.ts';
import { withAbsentSettings } from './overrides.ts';

type Settings = Readonly<Record<string, unknown>>;

/**
 * @param sealKeys one secret has another sealed form in each broker group, so they are compared opened
 * @returns empty if the settings are the same
 */
export function differenceOf(
  own: CatalogueItem,
  theirs: CatalogueItem,
  sealKeys: readonly Uint8Array[],
): string {
  const [here, there] = [settingsOf(own), settingsOf(theirs)];
  const parts = Object.keys(there).flatMap((name) => {
    const [a, b] = [textOf(here[name]), textOf(there[name])];
    return a === b ? [] : [`${wordsOf(name)} ${a} (catalogue: ${b})`];
  });
  if (rulesOf(own) !== rulesOf(theirs)) parts.push('other rules');
  if (secretOf(own, sealKeys) !== secretOf(theirs, sealKeys)) parts.push('another secret');
  return parts.join(', ');
}

function settingsOf({ topic, group, user, limit, setting }: CatalogueItem): Settings {
  if (setting !== undefined) return { value: setting };
  if (user !== undefined) return { isSuper: user.isSuper, isEnabled: user.isEnabled };
  if (group !== undefined) return withAbsentSettings(group);
  return (topic && { ...topic, settings: topic.settings ?? '' }) ?? { limit };
}

function rulesOf({ user }: CatalogueItem): string {
  const rules = user?.rules ?? [];
  return JSON.stringify(
    rules.map((r) => [r.resource, r.pattern, r.actions, r.isDenied, r.sources]),
  );
}

function secretOf({ key, user }: CatalogueItem, sealKeys: readonly Uint8Array[]): string {
  const sealed = user?.secrets.at(-1)?.sealedSecret ?? '';
  return openSecret(sealKeys, splitKey(key).name, sealed) ?? sealed;
}

function textOf(value: unknown): string {
  return String(value) || 'none';
}

function wordsOf(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
}

export function differencesIn(state: DerivedState): readonly CatalogueDifference[] {
  const found: CatalogueDifference[] = [];
  for (const { key, standing, note } of state.rows(catalogueItems).rows()) {
    if (!differs({ key, standing, note })) continue;
    if (
      found.push({ key, sentence: messageAbout(key, standing, note) }) >=
      CATALOGUE.differencesListedMax
    )
      break;
  }
  return found;
}

/** A row that follows the catalogue has a note if the broker group has an override. */
export function differs({ key, standing, note }: Record<'key' | 'standing' | 'note', string>) {
  return standing !== STANDING.same || messageAbout(key, standing, note) !== '';
}

export function messageAbout(key: string, standing: string, note: string): string {
  if (standing === STANDING.same) return key === REQUIREMENT_KEY ? '' : note;
  if (standing === STANDING.kept && key === REQUIREMENT_KEY)
    return `another one (catalogue: ${note})`;
  if (standing === STANDING.own) return note || 'not in the catalogue';
  if (standing === STANDING.wanted) return `waits until every member can comply with: ${note}`;
  return standing === STANDING.missing ? 'only in the catalogue' : note;
}
