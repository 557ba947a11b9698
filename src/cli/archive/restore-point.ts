/** What `mq-raft restore` takes from an archive. */

import { parseTime } from '../../base/quantities.ts';
import type { Archive } from '../../store/archive/archive.ts';
import { ArchiveRefusal } from '../../store/archive/format/seal.ts';
import { type Cut, cutAtIndex } from '../../store/archive/read/cut.ts';
import { agreedCuts } from '../../store/archive/read/links.ts';
import { cutsAt, type Extent, extentOf, isoOf } from '../../store/archive/read/moment.ts';
import { usageError } from '../invocation/cli-error.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { parsePastTime } from '../invocation/past-time.ts';

export interface MomentOptions {
  readonly until?: string;
  readonly group?: string;
  readonly nodeId?: string;
  readonly rejoin?: true;
}

export interface Moment {
  readonly atMs: number;
  readonly cut: Cut;
  /** One for each broker group that is restored together with this one. */
  readonly cuts: ReadonlyMap<string, Cut>;
  readonly isOneOfSeveral: boolean;
}

export async function momentOf(
  { environment, note }: Invocation,
  archive: Archive,
  options: MomentOptions,
): Promise<Moment> {
  const extent = await extentOf(archive);
  const { group, until } = options;
  const names = [...extent.groups.keys()];
  if (group !== undefined && !names.includes(group))
    throw usageError(`The archive has ${names.join(', ')}, and no ${group}`);
  if (until !== undefined && /^\s*\d+\s*$/.test(until))
    return momentOfIndex(archive, extent, Number(until), options);
  const isAlone = options.rejoin === true && group !== undefined;
  const endMs = (isAlone ? extent.groups.get(group)?.untilMs : undefined) ?? extent.untilMs;
  if (until === undefined && extent.damaged.length > 0)
    throw new ArchiveRefusal(
      `${extent.damaged[0]} is damaged`,
      `--until ${isoOf(endMs)} restores what comes before it`,
    );
  const atMs =
    until === undefined ? endMs : parsePastTime('--until', until, environment.clock.wallMs());
  const wanted = await cutsAt(archive, extent, atMs, isAlone ? group : null);
  if ((wanted.size > 1 || options.nodeId !== undefined) && parseTime(until ?? '') === null)
    throw usageError(
      'Parts that are restored separately require the same time',
      `give each --until ${isoOf(atMs)}`,
    );
  const cuts = wanted.size > 1 ? await agreedCuts(archive, wanted, atMs) : wanted;
  const [first = '', second] = cuts.keys();
  const cut = cuts.get(group ?? (second === undefined ? first : ''));
  if (cut === undefined)
    throw usageError(
      `At that time the cluster had ${[...cuts.keys()].join(', ')}`,
      'restore each with --broker-group',
    );
  const lostCount = (wanted.get(cut.piece.groupId)?.position.index ?? 0) - cut.position.index;
  if (lostCount > 0)
    note(
      `The log is cut ${lostCount} entries earlier, before a step that another broker group had not taken by its clock.`,
    );
  return {
    atMs,
    cut,
    cuts,
    isOneOfSeveral: isAlone ? names.length > 1 : cut.piece.brokerGroups.length > 1 || cuts.size > 1,
  };
}

async function momentOfIndex(
  archive: Archive,
  { groups }: Extent,
  index: number,
  { group, rejoin }: MomentOptions,
): Promise<Moment> {
  const isOneOfSeveral = groups.size > 1;
  const last = isOneOfSeveral ? groups.get((rejoin && group) || '') : [...groups.values()][0];
  if (last === undefined)
    throw usageError(
      'A log index is ambiguous with several broker groups',
      'give a time, or --broker-group with --rejoin',
    );
  const cut = index > last.to.index ? null : await cutAtIndex(archive, last, index);
  if (cut === null)
    throw new ArchiveRefusal(
      `it has no entry ${index} of ${last.groupId}; its last one is ${last.to.index}`,
    );
  return { atMs: cut.piece.untilMs, cut, cuts: new Map([[last.groupId, cut]]), isOneOfSeveral };
}
