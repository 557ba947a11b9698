/** Progress and results of backups and restores, as text and as JSON. */

import { resolve } from 'node:path';
import type { Clock } from '../../io/clock.ts';
import { pausedPhrase } from '../../protocol/admin/pause.ts';
import type { Manifest } from '../../store/offline/backup/manifest.ts';
import type { BackupEvent } from '../../store/offline/backup/take-backup.ts';
import {
  type RestoredMember,
  type RestorePlan,
  rejoins,
  usedIds,
} from '../../store/offline/restore/restore-plan.ts';
import { quoted, shellWord } from '../invocation/command-words.ts';
import { progressText, rateText } from '../log/log-verify-output.ts';
import { keptSitesFacts, keptSitesOf } from '../output/kept-sites.ts';
import { labelled, sizeText } from '../output/log-words.ts';
import { durationText, plural } from '../output/text.ts';
import { type Protection, securityFlags } from '../production/security-flags.ts';
import { servingFlags } from '../production/serving-flags.ts';

const LABELS_AT = 11;
/** The restored log does not know every consumer, and cannot tell an old offset from a new one. */
const REUSED_OFFSETS =
  'new messages reuse the offsets after the backup, so pull consumers are sent back, also new ones until `mq-raft resume --consumers-back`. With a backup from below feature level 4, a pull or broadcasting consumer can skip them; let all consumers connect before producers send';

/** Counts copied bytes and entries, and formats the progress line. */
export class CopyMeter {
  readonly #clock: Clock;
  readonly #startedAtMs: number;
  #phase: 'asking' | 'copying' | 'verifying' = 'asking';
  #phaseSinceMs: number;
  #phaseSizeBytes = 0;
  #copiedSizeBytes = 0;
  /** First, current and last entry index of this run. */
  #entries: { readonly from: number; readonly at: number; readonly of: number } | null = null;
  #expectedSizeBytes: number | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startedAtMs = clock.monotonicMs();
    this.#phaseSinceMs = this.#startedAtMs;
  }

  get tookMs(): number {
    return this.#clock.monotonicMs() - this.#startedAtMs;
  }

  /** Sets the total number of bytes to read. */
  expect(sizeBytes: number): void {
    this.#expectedSizeBytes = sizeBytes;
  }

  on(event: BackupEvent): void {
    if (event.kind === 'copied') {
      this.#enter('copying');
      this.#phaseSizeBytes += event.sizeBytes;
      this.#copiedSizeBytes += event.sizeBytes;
      this.#entries = { from: this.#entries?.from ?? event.at, at: event.at, of: event.of };
    }
    if (event.kind === 'verifying') this.#enter('verifying');
    if (event.kind === 'verified') {
      this.#enter('verifying');
      this.#phaseSizeBytes += event.sizeBytes;
    }
  }

  text(): string {
    const tookMs = this.#clock.monotonicMs() - this.#phaseSinceMs;
    switch (this.#phase) {
      case 'asking':
        return 'asking the nodes ...';
      case 'copying':
        return this.#copyText(tookMs);
      case 'verifying': {
        const expected = this.#expectedSizeBytes;
        if (expected !== null) return progressText(this.#phaseSizeBytes, expected, tookMs);
        return `verifying: ${sizeText(this.#phaseSizeBytes)}, ${rateText(this.#phaseSizeBytes, tookMs)}`;
      }
    }
  }

  #copyText(tookMs: number): string {
    const parts = [`copying: ${sizeText(this.#copiedSizeBytes)}`];
    if (this.#entries !== null) {
      const { from, at, of } = this.#entries;
      parts.push(`entry ${at} of ${of}`, rateText(this.#phaseSizeBytes, tookMs));
      // This is only an estimate: entries differ in size.
      if (at > from) parts.push(`${durationText(((of - at) * tookMs) / (at - from))} left`);
    }
    return parts.join(', ');
  }

  #enter(phase: 'copying' | 'verifying'): void {
    if (this.#phase === phase) return;
    this.#phase = phase;
    this.#phaseSinceMs = this.#clock.monotonicMs();
    this.#phaseSizeBytes = 0;
  }
}

function sizeOf({ files }: Manifest): number {
  return files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}

export function manifestText(
  manifest: Manifest,
  { directory, tookMs, columns }: { directory: string; tookMs: number; columns: number },
): string {
  const sizeBytes = sizeOf(manifest);
  const took = `${durationText(tookMs)}, ${rateText(sizeBytes, tookMs)}`;
  const facts: readonly (readonly [string, string])[] = [
    ...factsOf(manifest),
    ['verified', `${sizeText(sizeBytes)} in ${plural(manifest.files.length, 'file')}, ${took}`],
    ['backup', `${directory} is complete and intact`],
  ];
  return textOf(facts, columns);
}

function factsOf(manifest: Manifest): readonly (readonly [string, string])[] {
  const { identity, contents, base, last, snapshot, takenAt } = manifest;
  const first = (base.desc?.last.index ?? 0) + 1;
  const { topicCount, groupCount, messageCount } = contents;
  const state = `${plural(topicCount, 'topic')} and ${plural(groupCount, 'consumer group')} at entry ${snapshot.appliedIndex}`;
  return [
    ['of', `broker group ${identity.groupId} of ${identity.clusterId}, taken ${takenAt}`],
    ['log', `entries ${first} to ${last.index} with ${plural(messageCount, 'message')}`],
    ['state', state],
  ];
}

export function manifestJson(manifest: Manifest) {
  const { identity, contents, base, last, snapshot, takenAt, mqRaftVersion } = manifest;
  return {
    clusterId: identity.clusterId,
    groupId: identity.groupId,
    takenAt,
    mqRaftVersion,
    firstIndex: String((base.desc?.last.index ?? 0) + 1),
    lastIndex: String(last.index),
    lastTerm: String(last.term),
    snapshotIndex: String(snapshot.appliedIndex),
    stateDigest: manifest.stateDigest,
    entryCount: String(contents.entryCount),
    messageCount: String(contents.messageCount),
    topicCount: contents.topicCount,
    groupCount: contents.groupCount,
    sizeBytes: String(sizeOf(manifest)),
    fileCount: manifest.files.length,
  };
}

/** The flag by which commands reach the restored cluster. */
export function restoredTarget({ members }: RestorePlan, context: string | null): string {
  return context === null
    ? `--endpoints ${shellWord(members[0]?.raftAddress ?? '')}`
    : `--context ${context}`;
}

/** @param context name of the context for the new cluster; null if none was written */
export function restoreText(plan: RestorePlan, columns: number, context: string | null): string {
  const { manifest, clusterId, term, members, made } = plan;
  const target = restoredTarget(plan, context);
  const old = manifest.identity.clusterId;
  const directories = made.map(({ directory }) => directory).join(', ');
  const size = `${sizeText(sizeOf(manifest))} each, and the rest of the last segment`;
  const voters = members.map(({ nodeId, raftAddress }) => `${nodeId} at ${raftAddress}`).join(', ');
  return textOf(
    [
      ...factsOf(manifest),
      [
        'cluster',
        `${clusterId} instead of ${old}: ${rejoins(plan) ? 'the same cluster, without the former nodes' : "the two clusters refuse each other's nodes"}`,
      ],
      ['members', `${voters}; with new stores`],
      ['removed', `${usedIds(manifest).join(', ')}: these ids cannot be used in the new cluster`],
      ...keptSitesFacts(keptSitesOf(manifest.membership.membership, plan.membership)),
      ['added', `a pause and a config entry after the log, in term ${term}; nothing else changes`],
      ['paused', `${pausedPhrase(plan.paused).message}, until: mq-raft resume ${target}`],
      ['warning', REUSED_OFFSETS],
      ['makes', `${directories}: ${size}`],
    ],
    columns,
  );
}

export function restoreJson(plan: RestorePlan) {
  const { manifest, clusterId, term, members, made } = plan;
  return {
    backup: manifestJson(manifest),
    clusterId,
    term: String(term),
    members: members.map(({ nodeId, raftAddress, storeUuid }) => ({
      nodeId,
      raftAddress,
      storeUuid,
    })),
    made: made.map(({ nodeId, directory }) => ({ nodeId, directory })),
    removed: usedIds(manifest),
    paused: plan.paused,
    warnings: [REUSED_OFFSETS],
    sites: keptSitesOf(manifest.membership.membership, plan.membership),
  };
}

/** One start command for each restored directory. */
export function startLines(
  plan: RestorePlan,
  nameServers: readonly string[],
  protection: Protection | null,
): readonly string[] {
  const members = plan.members.map((each) => `${each.nodeId}=${each.raftAddress}`).join(',');
  return plan.made.map((member, at) => {
    const hostOf = ({ raftAddress }: RestoredMember) => raftAddress.replace(/:\d+$/, '');
    const isBeside = (other: RestoredMember) => hostOf(other) === hostOf(member);
    const place = plan.made.slice(0, at).filter(isBeside).length;
    const serving = servingFlags(member.raftAddress, nameServers, place);
    const last = serving.nameServers === null ? '' : ` ${serving.nameServers}`;
    const line = `${startLine(plan, member, members)} ${serving.listen}${last}`;
    return [line, ...securityFlags(protection, member.nodeId)].join(' ');
  });
}

function startLine(
  { clusterId, manifest }: RestorePlan,
  { nodeId, raftAddress, directory }: RestoredMember,
  members: string,
): string {
  const { groupId, segmentSizeBytes } = manifest.identity;
  const identity = `--node-id ${nodeId} --cluster-id ${clusterId} --group-id ${groupId}`;
  const place = `--dir ${wordOf(resolve(directory))} --raft ${shellWord(raftAddress)}`;
  const size = `--segment-size-bytes ${segmentSizeBytes}`;
  return `mq-raft-broker ${identity} --members ${shellWord(members)} ${place} ${size}`;
}

function wordOf(path: string): string {
  return /^[\w./-]+$/.test(path) ? path : quoted(path);
}

function textOf(facts: readonly (readonly [string, string])[], columns: number): string {
  const lines = facts.flatMap(([label, text]) => labelled(label, text, LABELS_AT, columns));
  return `${lines.join('\n')}\n`;
}
