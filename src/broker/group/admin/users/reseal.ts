/** Encrypts the users' secrets again, with the cluster key in use. */
import { brokerError } from '../../../../protocol/failures/errors.ts';
import type { SecretsResealRequest } from '../../../../protocol/requests/access.ts';
import type { KeyRing } from '../../../../protocol/security/key-ring.ts';
import { KEY_SIZE_BYTES } from '../../../../protocol/security/signature.ts';
import { USER_LIMITS as LIMITS } from '../../../common/limits/metadata.ts';
import { resealSecret, sealedSecretsOf } from '../../../common/secret-seal.ts';
import type { GroupContext } from '../../core/context.ts';
import { commandRecord } from '../../core/leader/proposer.ts';

/** @returns how many secrets it has changed */
export async function resealSecrets(
  { proposer, state }: GroupContext,
  keys: KeyRing | null,
  { keyId, retiredSealKey }: SecretsResealRequest,
): Promise<number> {
  if (keys === null) throw brokerError('noClusterKey');
  // A leader that is a step behind would encrypt with the key that is to go.
  if (keys.inUse.id !== keyId) throw brokerError('otherClusterKey');
  const [{ seal }, ...others] = keys.all;
  const formerKeys = [...others.map((key) => key.seal), Buffer.from(retiredSealKey, 'hex')].filter(
    (key) => key.length === KEY_SIZE_BYTES && Buffer.compare(key, seal) !== 0,
  );
  const [term, users] = [proposer.requireTerm(), state.access.users()];
  let count = 0;
  for (let at = 0; at < users.length; at += LIMITS.usersPerResealMax) {
    const commands = users.slice(at, at + LIMITS.usersPerResealMax).flatMap((each) =>
      sealedSecretsOf(each).flatMap((before) => {
        const { user } = each;
        const after = resealSecret(seal, formerKeys, user, before);
        return after === null ? [] : [{ kind: 'userSecretReseal', user, before, after } as const];
      }),
    );
    if (commands.length > 0) await proposer.propose(term, commands.map(commandRecord));
    count += commands.length;
  }
  return count;
}
