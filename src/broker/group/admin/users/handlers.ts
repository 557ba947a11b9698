/** The requests about users and their rules. */

import { clusterNameOf } from '../../../../base/cluster-name.ts';
import type { KeyRing } from '../../../../protocol/security/key-ring.ts';
import type { GroupContext } from '../../core/context.ts';
import { type Handlers, read } from '../../core/leader/handlers.ts';
import { resealSecrets } from './reseal.ts';
import { Users } from './users.ts';

type Kind =
  | 'userChange'
  | 'userDelete'
  | 'userList'
  | 'userToken'
  | 'secretsReseal'
  | 'accessPut'
  | 'accessTake'
  | 'accessExplain';

export function accessHandlers(context: GroupContext, keys: KeyRing | null): Handlers<Kind> {
  const users = new Users(context, keys, clusterNameOf(context.replica.status().clusterId));
  return {
    userChange: read(async (request) => ({ kind: 'user', user: await users.change(request) })),
    userDelete: read(async ({ user }) => ({
      kind: 'userDeleted',
      existed: await users.delete(user),
    })),
    userList: read(() => ({ kind: 'users', users: users.list() })),
    userToken: read(({ user, validForMs }) => ({
      kind: 'userToken',
      ...users.token(user, validForMs),
    })),
    secretsReseal: read(async (request) => ({
      kind: 'secretsResealed',
      count: await resealSecrets(context, keys, request),
    })),
    accessPut: read(async (request) => ({ kind: 'user', user: await users.put(request) })),
    accessTake: read(async (request) => ({ kind: 'user', user: await users.take(request) })),
    accessExplain: read((request) => ({ kind: 'explained', ...users.explain(request) })),
  };
}
