/**
 * The metrics of one node, read at each scrape. Labels have few values, except topics and consumer groups
 * (traffic-metrics.ts), whose number is capped. Only the count of leader changes is kept here.
 */

import { SECOND_MS } from '../../base/durations.ts';
import { ROOM_LEVELS, type RoomReport } from '../../broker/common/broker-api.ts';
import type { BrokerCounters } from '../../broker/common/counters.ts';
import type { Meters } from '../../broker/common/quota-meters.ts';
import {
  type IntegrityReport,
  transactionCounts,
} from '../../broker/group/admin/view/node-report.ts';
import type { Capacity } from '../../broker/group/core/metadata/capacity.ts';
import type { LagWatch, TopicLag } from '../../broker/group/messaging/query/lag-watch.ts';
import type { RetentionOutlook } from '../../broker/group/messaging/retention/outlook.ts';
import { INSTALL_PHASES } from '../../protocol/broker-api.ts';
import type { ArchiveLag } from '../../protocol/requests/archive.ts';
import type { StandbyReport } from '../../protocol/requests/standby.ts';
import type { Role } from '../../raft/effects.ts';
import { isStandby } from '../../raft/membership.ts';
import type { ReplicaStatus } from '../../replica/replica.ts';
import type { ReplicaMetrics } from '../../replica/replica-options.ts';
import { servingPeersOf } from '../../replica/replica-status.ts';
import type { SnapshotMetrics } from '../../replica/snapshot/snapshot-status.ts';
import { HOLD_KIND } from '../../store/state/tables/holds/hold-table.ts';
import { writeArchive } from './archive-metrics.ts';
import { writeCapacity } from './capacity-metrics.ts';
import type { NodeView } from './health.ts';
import { writeHistory } from './history-metrics.ts';
import { writeMachines } from './machine-metrics.ts';
import {
  type MessagingMetrics,
  writeCalls,
  writeDelayed,
  writeMessages,
  writeTransactions,
} from './message-metrics.ts';
import { MetricsText, type Sample } from './metrics-text.ts';
import { writeOutlook } from './outlook-metrics.ts';
import { writeQuotas } from './quota-metrics.ts';
import { writeSites } from './site-metrics.ts';
import { writeStandbys } from './standby-metrics.ts';
import { writeTasks } from './task-metrics.ts';
import { writeTraffic } from './traffic-metrics.ts';

export interface MetricsSources {
  readonly meters?: Pick<Meters, 'all'>;
  standbys?(): StandbyReport | null;
  readonly archive?: { lag(): ArchiveLag | null };
  readonly capacity: Pick<Capacity, 'usage'>;
  readonly counters: BrokerCounters;
  /** The gRPC endpoint. */
  readonly messaging: MessagingMetrics;
  /** null when it is not known. */
  diskRoom(): RoomReport | null;
  /** null for a replica without snapshots. */
  snapshots(): SnapshotMetrics | null;
  readonly tickDelays: ReplicaMetrics['tickDelays'];
  integrity(): IntegrityReport;
  readonly lags: Pick<LagWatch, 'topics'>;
  readonly outlook?: Pick<RetentionOutlook, 'latest'>;
  /** Wall clock in ms since 1970. */
  wallMs(): number;
  /** Memory of this process, in bytes. */
  memory(): { readonly rss: number; readonly heapUsed: number; readonly external: number };
  /** Lines of the log of this process that were dropped because they could not be written. */
  droppedLogLineCount(): number;
  /** Version of the build, e.g. of package.json. */
  readonly version: string;
}

const ROLES: readonly Role[] = ['follower', 'preCandidate', 'candidate', 'leader'];

export class NodeMetrics {
  readonly #replica: NodeView;
  readonly #sources: MetricsSources;
  #tickCountAtScrape = 0;
  #lastLeader: string | null;
  #leaderChanges = 0;

  constructor(replica: NodeView, sources: MetricsSources) {
    this.#replica = replica;
    this.#sources = sources;
    this.#lastLeader = replica.status().leader;
    replica.onRoleChange((status) => this.#noteLeader(status));
  }

  /** @param seriesMax most series in a family that has one for each topic or consumer group */
  async render(seriesMax: number): Promise<Buffer> {
    const isLeading = this.#replica.leadership() !== null;
    const lags = isLeading ? await this.#sources.lags.topics() : null;
    const outlook = isLeading ? await this.#sources.outlook?.latest() : undefined;
    const text = new MetricsText();
    const status = this.#replica.status();
    this.#writeRaft(text, status);
    text.gauge('mqraft_feature_level', 'Feature level in force.', this.#replica.state.featureLevel);
    const standsBy = isStandby(status.membership.membership, status.nodeId);
    writeStandbys(text, standsBy, this.#sources.standbys?.() ?? null);
    this.#writeLog(text, status);
    this.#writeSnapshots(text, this.#sources.snapshots(), status);
    this.#writeDisk(text);
    const room = this.#sources.diskRoom();
    this.#writeRoom(text, room);
    writeMachines(text, status, room?.device);
    const integrity = this.#sources.integrity();
    this.#writeIntegrity(text, integrity);
    writeTasks(text, integrity.tasks ?? [], false);
    writeSites(text, status);
    writeArchive(text, this.#sources.archive?.lag() ?? null);
    const strandedCount = Math.max(integrity.strandedCount ?? 0, status.isStranded ? 1 : 0);
    writeHistory(text, this.#replica.state.admin.paused, integrity.nameConflict, strandedCount);
    const { counters, messaging } = this.#sources;
    writeMessages(text, counters, this.#replica);
    writeTransactions(text, counters, this.#replica);
    writeCalls(text, counters, messaging);
    writeDelayed(text, counters, this.#replica);
    if (lags !== null) this.#writeTraffic(text, lags, status, seriesMax);
    if (outlook !== undefined) writeOutlook(text, outlook, seriesMax);
    writeCapacity(text, this.#sources.capacity.usage());
    writeQuotas(text, this.#sources.meters?.all() ?? [], seriesMax);
    this.#writeProcess(text, status);
    return text.toBytes();
  }

  /** Losing a leader and finding the same one again does not count as a change. */
  #noteLeader({ leader }: ReplicaStatus): void {
    if (leader === null || leader === this.#lastLeader) return;
    if (this.#lastLeader !== null) this.#leaderChanges++;
    this.#lastLeader = leader;
  }

  #writeRaft(text: MetricsText, status: ReplicaStatus): void {
    const roles = ROLES.map((role) => ({ labels: { role }, value: status.role === role ? 1 : 0 }));
    text.gauge('mqraft_raft_term', 'Current term.', status.term);
    text.gauge('mqraft_raft_role', '1 for the current role of this node.', roles);
    text.gauge('mqraft_raft_has_leader', 'Whether a leader is known.', status.leader ? 1 : 0);
    text.gauge('mqraft_raft_last_index', 'Index of the last entry of the log.', status.lastIndex);
    text.gauge('mqraft_raft_durable_index', 'Last entry synced here.', status.durableIndex);
    text.gauge('mqraft_raft_commit_index', 'Last entry known as committed.', status.commitIndex);
    text.gauge('mqraft_raft_applied_index', 'Last entry applied here.', status.appliedIndex);
    text.counter(
      'mqraft_raft_leader_changes_total',
      'Leader changes seen by this node.',
      this.#leaderChanges,
    );
    const peers = servingPeersOf(status);
    const connected = peers.filter((peer) => peer.connected).length;
    text.gauge(
      'mqraft_raft_peers',
      'Other nodes of the broker group, without standbys.',
      peers.length,
    );
    text.gauge('mqraft_raft_connected_peers', 'Peers that are connected.', connected);
    const lags: Sample[] = status.peers.flatMap(({ nodeId, lagBytes }) =>
      lagBytes === null ? [] : [{ labels: { peer: nodeId }, value: lagBytes }],
    );
    text.gauge('mqraft_raft_peer_lag_bytes', 'At the leader: log that a peer lacks.', lags);
  }

  #writeLog(text: MetricsText, { logStart, firstIndex, keptBytes }: ReplicaStatus): void {
    text.gauge(
      'mqraft_log_start_index',
      'First entry that the broker group keeps.',
      logStart.index,
    );
    text.gauge('mqraft_log_first_index', 'First entry on the disk of this node.', firstIndex);
    text.gauge('mqraft_log_kept_bytes', 'Size of the log that is kept on this node.', keptBytes);
  }

  #writeSnapshots(
    text: MetricsText,
    metrics: SnapshotMetrics | null,
    { install }: ReplicaStatus,
  ): void {
    const phases = INSTALL_PHASES.map((phase) => ({
      labels: { phase },
      value: install?.phase === phase ? 1 : 0,
    }));
    text.gauge(
      'mqraft_snapshot_install',
      '1 for the current phase of a snapshot installation.',
      phases,
    );
    const percent = install?.percent ?? 100;
    text.gauge(
      'mqraft_snapshot_install_percent',
      'Share of the snapshot chunks that have arrived.',
      percent,
    );
    if (metrics === null) return;
    text.gauge('mqraft_snapshot_index', 'Entry of the newest snapshot here.', metrics.newestIndex);
    text.gauge(
      'mqraft_snapshot_duration_seconds',
      'Duration of the last snapshot.',
      metrics.takenMs / 1_000,
    );
    text.counter('mqraft_snapshots_taken_total', 'Snapshots taken by this node.', metrics.taken);
    text.counter(
      'mqraft_snapshot_failures_total',
      'Failed attempts to take a snapshot.',
      metrics.takeFailures,
    );
    text.counter(
      'mqraft_snapshots_installed_total',
      'Snapshots installed from other nodes.',
      metrics.installed,
    );
    text.gauge(
      'mqraft_snapshots_sending',
      'Nodes that are downloading a snapshot from this one.',
      metrics.sending,
    );
    const { sentSizeBytes, receivedSizeBytes } = metrics;
    text.counter('mqraft_snapshot_sent_bytes_total', 'Snapshot bytes sent.', sentSizeBytes);
    text.counter(
      'mqraft_snapshot_received_bytes_total',
      'Snapshot bytes received.',
      receivedSizeBytes,
    );
  }

  #writeDisk(text: MetricsText): void {
    const { diskStats } = this.#replica.log;
    text.histogram('mqraft_fsync_duration_seconds', 'Time of each sync of the log.', {
      buckets: diskStats.syncSecondsBuckets(),
      count: diskStats.syncCount,
      sum: diskStats.syncSecondsSum,
    });
    text.counter('mqraft_fsyncs_total', 'Syncs of the log.', diskStats.syncCount);
    text.counter('mqraft_written_bytes_total', 'Bytes written to the log.', diskStats.writtenBytes);
    text.gauge(
      'mqraft_oldest_pending_write_seconds',
      'Age of the oldest unfinished write.',
      diskStats.oldestPendingMs() / 1_000,
    );
  }

  #writeRoom(text: MetricsText, room: RoomReport | null): void {
    if (room !== null) {
      const { level, totalBytes, freeBytes, reserveBytes } = room;
      text.gauge('mqraft_disk_total_bytes', 'Size of the file system of the log.', totalBytes);
      text.gauge('mqraft_disk_free_bytes', 'Free space on the file system of the log.', freeBytes);
      text.gauge(
        'mqraft_disk_reserve_bytes',
        'Free space below which a leader refuses messages.',
        reserveBytes,
      );
      const levels = ROOM_LEVELS.map((name) => ({
        labels: { level: name },
        value: level === name ? 1 : 0,
      }));
      text.gauge('mqraft_disk_room', '1 for the current level of free disk space.', levels);
    }
    text.gauge(
      'mqraft_log_waits_for_room',
      'Whether a write is waiting for disk space for the next segment.',
      this.#replica.log.diskStats.waitsForRoom() ? 1 : 0,
    );
  }

  #writeIntegrity(
    text: MetricsText,
    { scrub, repair, checkpoints, certificate }: IntegrityReport,
  ): void {
    writeRepairs(text, repair);
    if (certificate != null) {
      text.gauge(
        'mqraft_tls_certificate_expiry_timestamp_seconds',
        'When the TLS certificate of this node, or an authority in its chain, expires.',
        certificate.expiresAtMs / 1_000,
      );
    }
    if (scrub !== null) {
      const finishedAtMs = scrub.lastFinishedAtMs ?? Number.NaN;
      text.counter(
        'mqraft_scrub_bytes_total',
        'Bytes of the log read by the scrubber.',
        scrub.readBytes,
      );
      text.counter(
        'mqraft_scrub_passes_total',
        'Completed passes of the scrubber.',
        scrub.passCount,
      );
      text.counter('mqraft_scrub_findings_total', 'Damaged places found.', scrub.findingCount);
      text.gauge('mqraft_scrub_pass_bytes', 'Bytes read in the current pass.', scrub.passDoneBytes);
      text.gauge(
        'mqraft_scrub_pass_total_bytes',
        'Total bytes of the current pass.',
        scrub.passTotalBytes,
      );
      text.gauge(
        'mqraft_scrub_last_finished_timestamp_seconds',
        'When the last pass ended; NaN before the first.',
        finishedAtMs / 1_000,
      );
      text.gauge(
        'mqraft_scrub_late',
        'Whether the rate is too low for this log and its period.',
        scrub.isLate ? 1 : 0,
      );
    }
    const { lastIndex, agreedIndex, divergence } = checkpoints;
    text.gauge(
      'mqraft_checkpoint_last_index',
      'Index of the last checkpoint of the broker group.',
      lastIndex ?? 0,
    );
    text.gauge(
      'mqraft_checkpoint_agreed_index',
      'Index of the last checkpoint that this node matched.',
      agreedIndex ?? 0,
    );
    text.gauge(
      'mqraft_state_diverged',
      'Whether this node differs from a checkpoint of its broker group.',
      divergence === null ? 0 : 1,
    );
  }

  #writeTraffic(
    text: MetricsText,
    lags: readonly TopicLag[],
    status: ReplicaStatus,
    seriesMax: number,
  ): void {
    const { counters, wallMs } = this.#sources;
    const { state } = this.#replica;
    counters.traffic.keepOnly(
      (topic) => state.topic(topic) !== null,
      (consumerGroup) => state.group(consumerGroup) !== null,
    );
    const sources = {
      lags,
      traffic: counters.traffic,
      nowMs: wallMs(),
      topicCount: state.topicCount(),
      consumerGroupCount: state.groupCount(),
      pausedGroups: state.groups().flatMap(({ group, isPaused }) => (isPaused ? group : [])),
      holds: state.letterHoldCounts(),
      keyed: state.keyedTopics(),
      openTransactionCount: transactionCounts(this.#replica).openCount,
      delayedCount: state.holds.total(HOLD_KIND.delivery),
    };
    writeTraffic(text, sources, status, seriesMax);
  }

  #writeProcess(text: MetricsText, status: ReplicaStatus): void {
    const { version } = this.#sources;
    const { clusterId, groupId, nodeId } = status;
    const { rss, heapUsed, external } = this.#sources.memory();
    text.gauge('mqraft_process_resident_memory_bytes', 'Resident memory.', rss);
    text.gauge('mqraft_process_heap_used_bytes', 'JavaScript heap in use.', heapUsed);
    text.gauge('mqraft_process_external_memory_bytes', 'Memory of buffers.', external);
    text.counter(
      'mqraft_process_log_lines_dropped_total',
      'Log lines dropped because the output was blocked or failed.',
      this.#sources.droppedLogLineCount(),
    );
    const ticks = this.#sources.tickDelays;
    const tickCount = ticks.count - this.#tickCountAtScrape;
    this.#tickCountAtScrape = ticks.count;
    const delays = [0.5, 0.99].map((quantile) => ({
      labels: { quantile: String(quantile) },
      value: ticks.quantileMs(quantile, tickCount) / SECOND_MS,
    }));
    text.summary(
      'mqraft_event_loop_delay_seconds',
      'Event loop delay since the last scrape, over one minute at most.',
      delays,
    );
    const labels = { version, cluster: clusterId, group: groupId, node: nodeId };
    text.gauge('mqraft_build_info', 'Always 1.', [{ labels, value: 1 }]);
  }
}

function writeRepairs(text: MetricsText, repair: IntegrityReport['repair']): void {
  const { restoredCount = 0, restoredBytes = 0, blockCount = 0 } = repair ?? {};
  text.counter('mqraft_log_repairs_total', 'Log ranges repaired while running.', restoredCount);
  text.counter(
    'mqraft_log_repaired_bytes_total',
    'Bytes rewritten by those repairs.',
    restoredBytes,
  );
  text.gauge('mqraft_log_damaged_blocks', 'Blocks of 1 MiB that wait for a repair.', blockCount);
}
