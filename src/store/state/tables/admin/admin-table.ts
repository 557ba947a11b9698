/**
 * What operators have decided: the lock, drained nodes, tokens, nodes that left, the feature level, the security that
 * is required, and the trail of it all. Few rows, all in memory.
 *
 * Invariants: an action and its audit line are recorded together or not at all; sequences of lines have no gaps; the
 * feature level never falls.
 */

import { unreachable } from '../../../../base/assert.ts';
import { LogIndex, NodeId } from '../../../../base/units.ts';
import { PAUSES, type StoredPause } from '../../../../protocol/admin/pause.ts';
import type { FailureReason } from '../../../../protocol/failure-reason.ts';
import type { Requirement } from '../../../../protocol/requests/security.ts';
import { prefixEnd, TABLE, textKey, u64Key } from '../../kv/key-codec.ts';
import type { KvRow, KvView } from '../../kv/kv-store.ts';
import type { Overlay } from '../../kv/overlay.ts';
import { RowReader, type RowWriter } from '../../kv/row-codec.ts';
import { AUDIT_LINES_MAX, JOIN_TOKENS_MAX, RETIRED_NODES_MAX } from '../../limits.ts';
import type {
  AdminOutcome,
  AdminView,
  AuditEvent,
  JoinToken,
  OperatorLock,
  RetiredNode,
} from './admin-view.ts';
import type { AdminCommand, AdminOperation, AuditLine } from './formats.ts';

export const PAUSE_FLAGS: Readonly<Record<StoredPause, NodeId>> = {
  deletion: NodeId('__paused-deletion'),
  timers: NodeId('__paused-timers'),
};

/**
 * What a restored group leaves undone until an operator resumes it.
 *
 * Each pause is stored as the drain flag of a reserved name. That is a command of level 1, so a backup of any release is
 * restored at its own feature level, and the flag is replicated and in snapshots.
 */
export function pauseOperation(pause: StoredPause, isPaused: boolean): AdminOperation {
  return { kind: isPaused ? 'drain' : 'undrain', nodeId: PAUSE_FLAGS[pause] };
}

/** Second byte of the key. */
const ROW = {
  drained: `${TABLE.admin}D`,
  event: `${TABLE.admin}E`,
  level: `${TABLE.admin}F`,
  lock: `${TABLE.admin}L`,
  retired: `${TABLE.admin}R`,
  required: `${TABLE.admin}S`,
  token: `${TABLE.admin}T`,
} as const;
const PAUSE_NAMES = new Set(Object.values(PAUSE_FLAGS));
const NO_VALUE = Uint8Array.of(1);

export class AdminTable implements AdminView {
  readonly #overlay: Overlay;
  readonly #rows: RowWriter;
  readonly #tokens = new Map<NodeId, JoinToken>();
  /** Keyed by node id and store uuid. */
  readonly #retired = new Map<string, RetiredNode>();
  readonly #drained = new Set<NodeId>();
  /** Ascending by sequence. */
  #events: AuditEvent[] = [];
  #lock: OperatorLock | null = null;
  #featureLevel = 0;
  #required: Requirement | null = null;

  constructor(overlay: Overlay, rows: RowWriter) {
    this.#overlay = overlay;
    this.#rows = rows;
    for (const { key, value } of overlay.range(TABLE.admin, prefixEnd(TABLE.admin))) {
      this.#load(key.slice(0, ROW.lock.length), new RowReader(value), key);
    }
  }

  get lock(): OperatorLock | null {
    return this.#lock;
  }

  get drained(): readonly NodeId[] {
    return [...this.#drained].filter((nodeId) => !PAUSE_NAMES.has(nodeId)).sort();
  }

  isDrained(nodeId: NodeId): boolean {
    return this.#drained.has(nodeId) && !PAUSE_NAMES.has(nodeId);
  }

  get paused(): readonly StoredPause[] {
    return PAUSES.filter((pause) => this.#drained.has(PAUSE_FLAGS[pause]));
  }

  get retired(): readonly RetiredNode[] {
    return [...this.#retired.values()].sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
  }

  get featureLevel(): number {
    return this.#featureLevel;
  }

  get required(): Requirement | null {
    return this.#required;
  }

  get lastSequence(): number {
    return this.#events.at(-1)?.sequence ?? 0;
  }

  tokenOf(nodeId: NodeId): JoinToken | null {
    return this.#tokens.get(nodeId) ?? null;
  }

  eventsAfter(sequence: number, countMax: number): readonly AuditEvent[] {
    const first = this.#events[0]?.sequence ?? 1;
    const from = Math.max(0, sequence + 1 - first);
    return this.#events.slice(from, from + countMax);
  }

  apply(
    { line, deed }: AdminCommand,
    index: LogIndex,
  ): { readonly outcome: AdminOutcome; readonly sequence: number } {
    const outcome = this.#carryOut(deed, line);
    if (outcome !== 'done') return { outcome, sequence: 0 };
    const sequence = this.lastSequence + 1;
    this.#record({ ...line, sequence, logIndex: index });
    return { outcome, sequence };
  }

  #carryOut(deed: AdminOperation, line: AuditLine): AdminOutcome {
    switch (deed.kind) {
      case 'note':
        return 'done';
      case 'takeLock':
        return this.#takeLock(deed, line);
      case 'releaseLock':
        if (this.#lock?.operationId !== deed.operationId) return 'lockLost';
        this.#lock = null;
        this.#overlay.delete(ROW.lock);
        return 'done';
      case 'drain':
        this.#drained.add(deed.nodeId);
        this.#overlay.put(ROW.drained + textKey(deed.nodeId), NO_VALUE);
        return 'done';
      case 'undrain':
        if (this.#drained.delete(deed.nodeId)) {
          this.#overlay.delete(ROW.drained + textKey(deed.nodeId));
        }
        return 'done';
      case 'issueToken':
        return this.#issueToken(deed);
      case 'useToken':
        return this.#useToken(deed, line);
      case 'retire':
        return this.#retire(deed);
      case 'setFeatureLevel':
        if (deed.level < this.#featureLevel) return 'levelLower';
        this.#featureLevel = deed.level;
        this.#overlay.put(ROW.level, this.#rows.begin(4).u32(deed.level).finish());
        return 'done';
      case 'require':
        return this.#require(deed);
      default:
        return unreachable(deed);
    }
  }

  #require({ accessMode, tlsMode, tlsClientAuth, version }: Requirement): AdminOutcome {
    this.#required = { accessMode, tlsMode, tlsClientAuth, version };
    const row = this.#rows.begin(4, accessMode, tlsMode, tlsClientAuth);
    row.text(accessMode).text(tlsMode).text(tlsClientAuth).u32(version);
    this.#overlay.put(ROW.required, row.finish());
    return 'done';
  }

  #takeLock(deed: Extract<AdminOperation, { kind: 'takeLock' }>, line: AuditLine): AdminOutcome {
    const { operationId, steal } = deed;
    const isHeld = this.#lock !== null && this.#lock.operationId !== operationId;
    if (isHeld && !steal) return 'lockHeld';
    const { actor: owner, action, atMs: takenAtMs } = line;
    this.#lock = { operationId, owner, action, takenAtMs };
    const value = this.#rows
      .begin(8, operationId, owner, action)
      .text(operationId)
      .text(owner)
      .text(action)
      .u64(takenAtMs)
      .finish();
    this.#overlay.put(ROW.lock, value);
    return 'done';
  }

  #issueToken({ nodeId, tokenHash, expiresAtMs }: Extract<AdminOperation, { kind: 'issueToken' }>) {
    // With too many tokens, the one that expires first is dropped; ties are broken by node id.
    if (!this.#tokens.has(nodeId) && this.#tokens.size >= JOIN_TOKENS_MAX) {
      const [oldest] = [...this.#tokens.values()].sort(
        (a, b) => a.expiresAtMs - b.expiresAtMs || (a.nodeId < b.nodeId ? -1 : 1),
      );
      if (oldest !== undefined) this.#dropToken(oldest.nodeId);
    }
    this.#putToken({ nodeId, tokenHash, expiresAtMs, usedBy: '' });
    return 'done' as const;
  }

  #useToken(deed: Extract<AdminOperation, { kind: 'useToken' }>, line: AuditLine): AdminOutcome {
    const { nodeId, tokenHash, storeUuid } = deed;
    const token = this.#tokens.get(nodeId);
    if (token === undefined || !isSameHash(token.tokenHash, tokenHash)) return 'noToken';
    if ([...this.#retired.values()].some((gone) => gone.storeUuid === storeUuid)) {
      return 'storeRetired';
    }
    // The answer to the first use may have been lost: the same store asks again.
    if (token.usedBy === storeUuid) return 'done';
    if (token.usedBy !== '') return 'tokenUsed';
    if (line.atMs >= token.expiresAtMs) return 'tokenExpired';
    this.#putToken({ ...token, usedBy: storeUuid });
    return 'done';
  }

  #retire({ nodeId, storeUuid, raftAddress }: Extract<AdminOperation, { kind: 'retire' }>) {
    if (this.#tokens.has(nodeId)) this.#dropToken(nodeId);
    // The membership has the same bound, and refuses a change before this one is reached.
    const key = retiredKey(nodeId, storeUuid);
    if (!this.#retired.has(key) && this.#retired.size >= RETIRED_NODES_MAX) return 'done' as const;
    this.#retired.set(key, { nodeId, storeUuid, raftAddress });
    const value = this.#rows
      .begin(0, nodeId, storeUuid, raftAddress)
      .text(nodeId)
      .text(storeUuid)
      .text(raftAddress)
      .finish();
    this.#overlay.put(key, value);
    return 'done' as const;
  }

  #putToken(token: JoinToken): void {
    this.#tokens.set(token.nodeId, token);
    const hash = Buffer.from(token.tokenHash).toString('hex');
    const value = this.#rows
      .begin(8, token.nodeId, hash, token.usedBy)
      .text(token.nodeId)
      .text(hash)
      .u64(token.expiresAtMs)
      .text(token.usedBy)
      .finish();
    this.#overlay.put(ROW.token + textKey(token.nodeId), value);
  }

  #dropToken(nodeId: NodeId): void {
    this.#tokens.delete(nodeId);
    this.#overlay.delete(ROW.token + textKey(nodeId));
  }

  #record(event: AuditEvent): void {
    const { actor, action, phase, planHash, details, reason } = event;
    const coded =
      reason === undefined ? [] : [reason.code, ...Object.entries(reason.values).flat()];
    const row = this.#rows
      .begin(4 * 8, actor, action, phase, planHash, details, ...coded)
      .u64(event.sequence)
      .u64(event.logIndex)
      .u64(event.atMs)
      .u64(event.configIndex)
      .text(actor)
      .text(action)
      .text(phase)
      .text(planHash)
      .text(details);
    for (const text of coded) row.text(text);
    this.#overlay.put(ROW.event + u64Key(event.sequence), row.finish());
    this.#events.push(event);
    if (this.#events.length <= AUDIT_LINES_MAX) return;
    const [oldest, ...kept] = this.#events;
    if (oldest !== undefined) this.#overlay.delete(ROW.event + u64Key(oldest.sequence));
    this.#events = kept;
  }

  #load(prefix: string, row: RowReader, key: string): void {
    switch (prefix) {
      case ROW.drained:
        this.#drained.add(NodeId(key.slice(prefix.length + 2)));
        return;
      case ROW.event:
        this.#events.push(eventOf(row));
        return;
      case ROW.level:
        this.#featureLevel = row.u32();
        return;
      case ROW.lock:
        this.#lock = {
          operationId: row.text(),
          owner: row.text(),
          action: row.text(),
          takenAtMs: row.u64(),
        };
        return;
      case ROW.required:
        this.#required = requirementOf(row);
        return;
      case ROW.retired: {
        const nodeId = NodeId(row.text());
        this.#retired.set(key, { nodeId, storeUuid: row.text(), raftAddress: row.text() });
        return;
      }
      default:
        this.#loadToken(row);
    }
  }

  #loadToken(row: RowReader): void {
    const nodeId = NodeId(row.text());
    const tokenHash = new Uint8Array(Buffer.from(row.text(), 'hex'));
    this.#tokens.set(nodeId, {
      nodeId,
      tokenHash,
      expiresAtMs: row.u64(),
      usedBy: row.text(),
    });
    row.end();
  }
}

function eventOf(row: RowReader): AuditEvent {
  const sequence = row.u64();
  const logIndex = LogIndex(row.u64());
  const atMs = row.u64();
  const configIndex = LogIndex(row.u64());
  const [actor, action, phase, planHash, details] = [1, 2, 3, 4, 5].map(() => row.text());
  return {
    ...(!row.isAtEnd && { reason: reasonOf(row) }),
    sequence,
    logIndex,
    atMs,
    configIndex,
    actor: actor ?? '',
    action: action ?? '',
    phase: phase ?? '',
    planHash: planHash ?? '',
    details: details ?? '',
  };
}

/** The code, then names and values to the end of the row. */
function reasonOf(row: RowReader): FailureReason {
  const code = row.text();
  const values: (readonly [string, string])[] = [];
  while (!row.isAtEnd) values.push([row.text(), row.text()]);
  return { code, values: Object.fromEntries(values) };
}

function retiredKey(nodeId: NodeId, storeUuid: string): string {
  return ROW.retired + textKey(nodeId) + textKey(storeUuid);
}

function isSameHash(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}

export function featureLevelIn(view: KvView): number {
  const row = view.get(ROW.level);
  return row === null ? 0 : new RowReader(row).u32();
}

/** null if the row does not hold the requirement. */
export function requirementIn({ key, value }: KvRow): Requirement | null {
  return key === ROW.required ? requirementOf(new RowReader(value)) : null;
}

function requirementOf(row: RowReader): Requirement {
  const words = { accessMode: row.text(), tlsMode: row.text(), tlsClientAuth: row.text() };
  // The words were checked when their command was read.
  return { ...words, version: row.u32() } as Requirement;
}
