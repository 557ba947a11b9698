/** Keeps the security that the group requires in step between the settings, the data directory and the log. */
import { NodeSecurity } from '../../../broker/front/access/node-security.ts';
import type { Clock } from '../../../io/clock.ts';
import { NodeDisk } from '../../../io/node/disk/node-disk.ts';
import { type Requirement, securityText } from '../../../protocol/requests/security.ts';
import type { Replica } from '../../../replica/replica.ts';
import { revokedFingerprints } from '../../../store/state/features/settings/certificates.ts';
import { exitWith } from '../../process/exit.ts';
import type { KeyWatcher } from '../../process/key-watcher.ts';
import type { Logger } from '../../process/logger.ts';
import type { NodeTls } from '../../process/node-tls.ts';
import type { AskedOptions } from '../broker-options.ts';
import { notedRequirement, noteRequirement } from './requirement-note.ts';

/** Leaves time for the reply to the change itself, which may still use plain text. */
const PLAIN_TEXT_GRACE_MS = 2_000;

export interface SecurityTools {
  readonly tls: NodeTls;
  readonly keyFile: KeyWatcher | null;
  readonly clock: Clock;
}

export function openSecurity(
  asked: AskedOptions,
  { tls, keyFile, clock }: SecurityTools,
): NodeSecurity {
  const { mode: accessMode, isRequiring } = asked.access;
  const settings = { accessMode, tlsMode: asked.tls.mode, tlsClientAuth: asked.tls.clientAuth };
  const ofKeys = () =>
    keyFile === null ? { keyId: '' } : { keyId: keyFile.ring.inUse.id, keyFile: keyFile.report() };
  const security = new NodeSecurity({
    own: () => ({ settings, ...ofKeys(), ...tls.means() }),
    isRequiring,
  });
  security.onChange(() => {
    tls.require(security.inForce);
    clock.setTimer(PLAIN_TEXT_GRACE_MS, () => tls.endPlainText());
  });
  return security;
}

/** Call it after the join, which records the group's requirement, and before any port opens. */
export async function keepRequirement(
  security: NodeSecurity,
  directory: string,
  logger: Logger,
): Promise<void> {
  const disk = new NodeDisk();
  let noted = await notedRequirement(disk, directory);
  let writing = Promise.resolve();
  security.onChange((required) => {
    const fields = { required: securityText(required), inForce: securityText(security.inForce) };
    if (security.refusal === null)
      logger.info(
        { event: 'security.required', ...fields },
        'Meets the security requirement of its broker group',
      );
    else logger.error({ event: 'security.cannot_comply', ...fields }, security.refusal);
    if (noted !== null && isSame(noted, required)) return;
    noted = required;
    writing = writing.then(() => noteRequirement(disk, directory, required)).catch(exitWith);
  });
  if (noted !== null) security.learn(noted);
}

/** Call it before the ports open. */
export function followRevocations({ state }: Pick<Replica, 'state'>, tls: NodeTls): void {
  const follow = (): void => tls.revoke(revokedFingerprints(state.tables));
  follow();
  state.watch((changes) => {
    if (changes?.some(({ kind }) => kind === 'setting') ?? true) follow();
  });
}

function isSame(a: Requirement, b: Requirement): boolean {
  return a.version === b.version && securityText(a) === securityText(b);
}
