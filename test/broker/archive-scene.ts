/** Archives the logs of broker groups in memory, up to now, whenever a test asks. */
import { equal } from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import type { ObjectStore } from '../../src/io/object-store.ts';
import type { ArchiveStanding } from '../../src/protocol/requests/archive.ts';
import { ENTRY_HEADER_SIZE_BYTES } from '../../src/raft/entry.ts';
import { Archive } from '../../src/store/archive/archive.ts';
import { ARCHIVE_LIMITS } from '../../src/store/archive/limits.ts';
import { ArchiveWriter } from '../../src/store/archive/write/archive-writer.ts';
import { beginningOf, StreamWriter } from '../../src/store/archive/write/stream-writer.ts';
import { aBackupNode } from '../store/backup-fixture.ts';
import { EntryChain } from '../store/log-fixture.ts';
import type { Fixture } from './broker-fixture.ts';

const NEVER = new AbortController().signal;
export const SIGNING_KEY = generateKeyPairSync('ed25519').privateKey;
const SEGMENT_SIZE_BYTES = 8 * 1024 * 1024;
/** Small, so that a search has blocks to leave out. */
const LIMITS = { ...ARCHIVE_LIMITS, blockSizeBytes: 600 };

export class ArchiveScene {
  readonly #store: ObjectStore;
  readonly #masterKey: Uint8Array | null;
  readonly #url: string;
  readonly #streams = new Map<Fixture, StreamWriter>();

  constructor(store: ObjectStore, masterKey: Uint8Array | null = null, url = '') {
    this.#url = url;
    this.#store = store;
    this.#masterKey = masterKey;
  }

  async open(): Promise<Archive> {
    return (await Archive.open(this.#store, {
      publicKey: SIGNING_KEY,
      masterKey: this.#masterKey,
    }))!;
  }

  /** The first call takes the snapshots. */
  async capture(...groups: readonly Fixture[]): Promise<void> {
    for (const group of groups) {
      const { clusterId, groupId, applied } = group.replica;
      const writer = await ArchiveWriter.open(
        this.#store,
        clusterId,
        {
          signingKey: SIGNING_KEY,
          masterKey: this.#masterKey,
        },
        this.#url,
      );
      const chain = new EntryChain(SEGMENT_SIZE_BYTES);
      for (const { payload, payloadOffset, term, type } of applied)
        equal(
          chain.append({ payload, term, type })[0]!.desc.physicalOffset + ENTRY_HEADER_SIZE_BYTES,
          payloadOffset,
        );
      const node = await aBackupNode(chain);
      const offer = {
        ...(await node.begin({} as never, NEVER)),
        clusterId,
        groupId,
        segmentSizeBytes: SEGMENT_SIZE_BYTES,
      };
      const stream =
        this.#streams.get(group) ??
        new StreamWriter(
          { writer, limits: LIMITS, signal: NEVER, onWritten: async () => true },
          null,
          [],
        );
      this.#streams.set(group, stream);
      const brokerGroups = groups.map(({ replica }) => ({
        name: replica.groupId,
        isRetired: false,
      }));
      const start =
        stream.tip ?? beginningOf(offer, { brokerGroups } as unknown as ArchiveStanding);
      await stream.copy(node, '', start, {
        lastIndex: chain.lastIndex,
        atMs: group.clock.wallMs(),
      });
      if (stream.tip?.lastSnapshot === null) await stream.copySnapshot(node, '', stream.tip, offer);
    }
  }
}
