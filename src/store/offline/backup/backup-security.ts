/** Collects the cluster's security settings from a backup's snapshot and log while they are read. */
import type { Requirement } from '../../../protocol/requests/security.ts';
import { COMMANDS } from '../../state/features/commands.ts';
import type { KvRow } from '../../state/kv/kv-store.ts';
import { users } from '../../state/tables/access/access-forms.ts';
import { requirementIn } from '../../state/tables/admin/admin-table.ts';

export class BackupSecurity {
  /** null if never set. */
  required: Requirement | null = null;
  /** Whether any user was created, even if deleted later. */
  hasUsers = false;

  onRow(row: KvRow): void {
    this.hasUsers ||= row.key.startsWith(users.prefix);
    this.#take(requirementIn(row));
  }

  /** Most commands are deliveries, which are not decoded. */
  onCommand(payload: Uint8Array, at: number): void {
    const kind = COMMANDS.kindAt(payload, at);
    this.hasUsers ||= kind === 'userPut';
    if (kind !== 'admin') return;
    const command = COMMANDS.decode(payload, at);
    if (command.kind === 'admin' && command.deed.kind === 'require') this.#take(command.deed);
  }

  /** Keeps the newest version: the log begins before the snapshot, so older ones may be read later. */
  #take(requirement: Requirement | null): void {
    if (requirement !== null && requirement.version >= (this.required?.version ?? 0))
      this.required = requirement;
  }
}
