/** Tracks recent sign-ins at this node that used a secret replaced by a rotation. */
import type { OldSecretUse } from '../../../protocol/requests/access.ts';
import { ACCESS_LIMITS as LIMITS } from './limits.ts';

export class OldSecretUses {
  /** By user and address, the oldest first. */
  readonly #uses = new Map<string, OldSecretUse & { readonly sealedSecret: string }>();

  add(user: string, from: string, sealedSecret: string, lastAtMs: number): void {
    const key = `${user} ${from}`;
    this.#uses.delete(key);
    this.#uses.set(key, { user, from, lastAtMs, sealedSecret });
    for (const oldest of this.#uses.keys()) {
      if (this.#uses.size <= LIMITS.oldSecretUsesMax) break;
      this.#uses.delete(oldest);
    }
  }

  /** Newest first, without uses of secrets that are no longer valid. */
  all(isValid: (user: string, sealedSecret: string) => boolean): readonly OldSecretUse[] {
    return [...this.#uses.values()]
      .filter(({ user, sealedSecret }) => isValid(user, sealedSecret))
      .map(({ user, from, lastAtMs }) => ({ user, from, lastAtMs }))
      .reverse();
  }
}
