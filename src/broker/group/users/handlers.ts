/** The requests about users and their rules. */

import type { AccessGate } from '../../front/access/access-gate.ts';
import type { GroupContext } from '../context.ts';
import { decided, type Handlers, read } from '../leader/handlers.ts';
import { Users } from './users.ts';

type Kind =
  | 'userChange'
  | 'userDelete'
  | 'userList'
  | 'userToken'
  | 'auditSearch'
  | 'accessPut'
  | 'accessTake'
  | 'accessExplain'
  | 'accessReport';

export function accessHandlers(
  context: GroupContext,
  gate: Pick<
    AccessGate,
    'mode' | 'refusals' | 'oldSecretUses' | 'sealKey' | 'searchAudit' | 'tokenFor'
  >,
): Handlers<Kind> {
  const users = new Users(context, gate.sealKey, context.replica.status().clusterId);
  return {
    userChange: read(async (request) => ({ kind: 'user', user: await users.change(request) })),
    userDelete: read(async ({ user }) => ({
      kind: 'userDeleted',
      existed: await users.delete(user),
    })),
    userList: read(() => ({ kind: 'users', users: users.list() })),
    userToken: read(({ user, validForMs }) => ({
      kind: 'userToken',
      ...users.token(user, validForMs, gate),
    })),
    auditSearch: decided(async (query) => ({
      kind: 'auditFound',
      ...(await gate.searchAudit(query)),
    })),
    accessPut: read(async (request) => ({ kind: 'user', user: await users.put(request) })),
    accessTake: read(async (request) => ({ kind: 'user', user: await users.take(request) })),
    accessExplain: read((request) => ({ kind: 'explained', ...users.explain(request) })),
    accessReport: decided(() => ({
      kind: 'accessReported',
      mode: gate.mode,
      refusals: gate.refusals(),
      oldSecretUses: gate.oldSecretUses(),
    })),
  };
}
