/** What all parts of a run share. It has no broker: clients learn of those only from answers. */
import type { Clock } from '../../../src/io/clock.ts';
import type { Prng } from '../../prng.ts';
import type { Program } from '../clients/program.ts';
import type { Ledger } from '../model/ledger.ts';
import type { Network } from './cluster.ts';
import type { Onlooker } from './onlooker.ts';

export const TOPICS = ['orders', 'payments'] as const;

/** What an application sets in its gRPC clients, or leaves at the default. */
export interface GrpcSettings {
  readonly callMs: number;
  readonly routeMs: number;
  /** After a failed call. */
  readonly pauseMs: number;
  readonly pollSeconds: number;
  readonly invisibleSeconds: number;
  readonly batchSize: number;
}

export const OFFICIAL_SETTINGS: GrpcSettings = {
  callMs: 3_000,
  routeMs: 30_000,
  pauseMs: 1_000,
  pollSeconds: 15,
  invisibleSeconds: 10,
  batchSize: 8,
};

/** Clients are set to refresh, rebalance, save and try again ten times as often as by default. */
export const QUICK_CLIENTS = 'quick clients';

export function clientPeriodMs({ has }: Pick<World, 'has'>, defaultMs: number): number {
  return has(QUICK_CLIENTS) ? defaultMs / 10 : defaultMs;
}

export interface World {
  readonly timeline: Clock & { sleep(ms: number): Promise<void> };
  readonly grpc: GrpcSettings;
  readonly random: Prng;
  readonly network: Network;
  readonly onlooker: Onlooker;
  readonly ledger: Ledger;
  /** The clients that run. */
  readonly programs: Set<Program>;
  /** A world of small/, with one topic and one consumer group. Bursts are shorter there, and mishaps more likely. */
  readonly isSmall: boolean;
  readonly topics: readonly string[];
  /** When faults and new sends end. In a small world its steps decide that, and this is far off. */
  readonly calmMs: number;
  isCalm: boolean;
  /** Whether this run has the feature. */
  has(feature: string): boolean;
  /** Counts a situation that the sample must reach. */
  saw(mark: string): void;
  /** Runs it beside the rest. An exception is a violation. */
  spawn(work: () => Promise<unknown>): void;
}
