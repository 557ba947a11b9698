/** Users and their rules as plainly as they can be said, for comparison in tests. */
import { unreachable } from '../../src/base/assert.ts';
import type { DerivedState } from '../../src/store/state/derived-state.ts';
import type { Command } from '../../src/store/state/features/commands.ts';

export type AccessCommand = Extract<
  Command,
  {
    kind:
      | 'userPut'
      | 'userSecretPut'
      | 'userSecretReseal'
      | 'userDelete'
      | 'accessRulePut'
      | 'accessRuleTake';
  }
>;

const KINDS = [
  'userPut',
  'userSecretPut',
  'userSecretReseal',
  'userDelete',
  'accessRulePut',
  'accessRuleTake',
];

export function isOfAccess(command: Command): command is AccessCommand {
  return KINDS.includes(command.kind);
}

interface ModelUser {
  facts: object;
  /** One for each action that was given: `resource pattern isDenied sources bit`. */
  readonly grants: Set<string>;
}

export class AccessModel {
  readonly #users = new Map<string, ModelUser>();

  apply(command: AccessCommand): unknown {
    const user = this.#users.get(command.user);
    const existed = user !== undefined;
    switch (command.kind) {
      case 'userPut': {
        const { isSuper, isEnabled, atMs } = command;
        const { facts = {}, grants = new Set<string>() } = user ?? {};
        const old = { sealedSecret: '', createdAtMs: atMs, ...facts };
        this.#users.set(command.user, { facts: { ...old, isSuper, isEnabled }, grants });
        return { kind: 'userPut', created: !existed };
      }
      case 'userSecretPut':
        if (existed) user.facts = { ...user.facts, sealedSecret: command.sealedSecret };
        return { kind: 'userChanged', existed };
      case 'userSecretReseal':
        if (existed && Reflect.get(user.facts, 'sealedSecret') === command.before)
          user.facts = { ...user.facts, sealedSecret: command.after };
        return { kind: 'userChanged', existed };
      case 'userDelete':
        return { kind: 'userDeleted', existed: this.#users.delete(command.user) };
      case 'accessRulePut': {
        const { resource, pattern, isDenied, sources } = command;
        for (const bit of bitsIn(command.actions)) {
          user?.grants.add(JSON.stringify([resource, pattern, isDenied, sources, bit]));
        }
        return { kind: 'userChanged', existed };
      }
      case 'accessRuleTake': {
        const touched = new Set<string>();
        for (const grant of [...(user?.grants ?? [])]) {
          const [resource, pattern, isDenied, sources, bit] = JSON.parse(grant);
          const isAll = command.pattern === '';
          if (!isAll && (resource !== command.resource || pattern !== command.pattern)) continue;
          if (!bitsIn(command.actions).includes(bit)) continue;
          user?.grants.delete(grant);
          touched.add(JSON.stringify([resource, pattern, isDenied, sources]));
        }
        return { kind: 'rulesChanged', ruleCount: touched.size };
      }
      default:
        return unreachable(command);
    }
  }

  observed(): unknown {
    const byName = [...this.#users].sort(([a], [b]) => (a < b ? -1 : 1));
    return byName.map(([user, { facts, grants }]) => ({
      user,
      ...facts,
      grants: [...grants].sort(),
    }));
  }
}

export function observedAccess({ access }: DerivedState): unknown {
  return access.users().map(({ rules, ...facts }) => ({
    ...facts,
    grants: rules
      .flatMap(({ resource, pattern, isDenied, sources, actions }) =>
        bitsIn(actions).map((bit) => JSON.stringify([resource, pattern, isDenied, sources, bit])),
      )
      .sort(),
  }));
}

function bitsIn(actions: number): readonly number[] {
  return Array.from({ length: 31 }, (_, at) => 1 << at).filter((bit) => (actions & bit) !== 0);
}
