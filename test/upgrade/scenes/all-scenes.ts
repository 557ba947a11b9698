/** The frozen clusters that each release has left. */
import type { Release } from '../../compat/releases.ts';
import { aWorkingDirectory } from '../../interop/helpers/dev-process.ts';
import type { Owner } from '../../interop/helpers/owner.ts';
import { FrozenCluster } from '../frozen-cluster.ts';
import { BACKLOG } from './backlog.ts';
import { LOST_GROUP } from './lost-group.ts';
import { RETIRED_GROUP } from './retired-group.ts';
import type { Scene, Stage } from './scene.ts';
import { SECURED } from './secured.ts';

export function scenesOf({ level }: Release): readonly Scene[] {
  return [BACKLOG, RETIRED_GROUP, LOST_GROUP, SECURED].filter(({ since }) => since <= level);
}

/** Nothing runs yet. */
export async function openStage(
  owner: Owner,
  { flagsOf }: Scene,
  release: Release,
  binFolder: string,
): Promise<Stage> {
  const cluster = await FrozenCluster.open(owner, aWorkingDirectory(owner), binFolder);
  if (flagsOf !== undefined) cluster.flagsOf = flagsOf(release);
  return { owner, cluster, release };
}
