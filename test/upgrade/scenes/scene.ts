/** Something that releases have stored in a frozen cluster, and how this build must go on with it. */
import type { TestContext } from 'node:test';
import type { Release } from '../../compat/releases.ts';
import type { Owner } from '../../interop/helpers/owner.ts';
import type { Answers, BrokerGroup, FrozenCluster } from '../frozen-cluster.ts';

export interface Stage {
  readonly owner: Owner;
  readonly cluster: FrozenCluster;
  /** Whose data it is. */
  readonly release: Release;
}

export interface Scene {
  readonly title: string;
  /** In the folder of each release below test/compat/. */
  readonly fixtureName: string;
  /** Each release with this feature level has the fixture. */
  readonly since: number;
  /** Those that run at the end. Default: broker-a. */
  readonly groups?: readonly BrokerGroup[];
  /** Default: no more flags, and no classic port. */
  readonly flagsOf?: (release: Release) => FrozenCluster['flagsOf'];
  /** Runs the program of the release. @returns what this build must say too */
  make(stage: Stage): Promise<Answers>;
  /** This build runs on the data, and has given the same answers. */
  check(t: TestContext, stage: Stage, answers: Answers): Promise<void>;
}
