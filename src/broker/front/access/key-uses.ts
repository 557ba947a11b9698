/** What still depends on which cluster key at this node. `mq-raft key rotate` drops a key only when nothing does. */
import type { Clock } from '../../../io/clock.ts';
import type { KeyReport } from '../../../protocol/requests/access.ts';
import { ARCHIVE_LAG_MS_MAX } from '../../../protocol/requests/archive.ts';
import type { KeyRing, SomeKeys } from '../../../protocol/security/key-ring.ts';
import { openSecret, sealedSecretsOf } from '../../common/secret-seal.ts';
import { type User, type UsersView, validOldSecrets } from '../../common/views.ts';

export interface KeyUsesOptions {
  readonly state: { readonly access: UsersView };
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  readonly keys: KeyRing | null;
}

/** Invariant: `#positions` is dropped whenever the cluster keys change. */
export class KeyUses {
  readonly #options: KeyUsesOptions;
  /** When an archiver last reported, by the id of its key; empty for credentials that need none. */
  readonly #archivers = new Map<string, number>();
  /** For each secret of a user, the position of the key that opens it; -1 if none does. */
  #positions = new WeakMap<User, ReadonlyMap<string, number>>();

  constructor(options: KeyUsesOptions) {
    this.#options = options;
    options.keys?.onChange(() => {
      this.#positions = new WeakMap();
    });
  }

  noteArchiver(keyId = ''): void {
    this.#archivers.set(keyId, this.#options.clock.monotonicMs());
  }

  report(): KeyReport {
    const { clock, keys, state } = this.#options;
    const sinceMs = clock.monotonicMs() - ARCHIVE_LAG_MS_MAX;
    for (const [keyId, atMs] of this.#archivers) if (atMs < sinceMs) this.#archivers.delete(keyId);
    const archiverKeyIds = [...this.#archivers.keys()];
    if (keys === null) return { kind: 'keysReported', keys: [], unopenedCount: 0, archiverKeyIds };
    const positions = [...(state.access.all?.() ?? [])].flatMap((user) => {
      const valid = [user, ...validOldSecrets(user, clock.wallMs())];
      return valid.map(({ sealedSecret }) => this.#positionsOf(user, keys.all).get(sealedSecret));
    });
    const countAt = (position: number) => positions.filter((each) => each === position).length;
    return {
      kind: 'keysReported',
      keys: keys.all.map(({ id }, at) => ({ id, secretCount: countAt(at) })),
      unopenedCount: countAt(-1),
      archiverKeyIds,
    };
  }

  #positionsOf(user: User, keys: SomeKeys): ReadonlyMap<string, number> {
    const positionOf = (sealed: string) =>
      keys.findIndex(({ seal }) => openSecret([seal], user.user, sealed) !== null);
    const positions =
      this.#positions.get(user) ??
      new Map(sealedSecretsOf(user).map((sealed) => [sealed, positionOf(sealed)]));
    this.#positions.set(user, positions);
    return positions;
  }
}
