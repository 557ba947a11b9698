/** All commands, by their heading in the help. They are loaded on demand, because loading dominates a short run. */
import type { Command } from 'commander';
import type { Run } from './invocation/invocation.ts';
import type { RunCli } from './support/support-files.ts';

type AddCommand = (program: Command, run: Run, runCli: RunCli) => Command | readonly Command[];

export const LOCAL = 'On this machine:';

const COMMANDS: Record<string, Record<string, () => Promise<AddCommand>>> = {
  'Membership and operations:': {
    member: async () => (await import('./member/member.ts')).addMemberCommand,
    node: async () => (await import('./node/node.ts')).addNodeCommand,
    machine: async () => (await import('./machine/machine.ts')).addMachineCommand,
    cluster: async () => (await import('./cluster/cluster.ts')).addClusterCommand,
    site: async () => (await import('./site/site.ts')).addSiteCommand,
    catalogue: async () => (await import('./catalogue/catalogue.ts')).addCatalogueCommand,
    backup: async () => (await import('./backup/backup.ts')).addBackupCommand,
    archive: async () => (await import('./archive/archive.ts')).addArchiveCommand,
    verify: async () => (await import('./cluster/verify.ts')).addVerifyCommand,
    quota: async () => (await import('./quota/quota.ts')).addQuotaCommand,
    top: async () => (await import('./top/top.ts')).addTopCommand,
    bench: async () => (await import('./bench/bench.ts')).addBenchCommand,
    prove: async () => (await import('./prove/prove.ts')).addProveCommand,
    'support-bundle': async () =>
      (await import('./support/support-bundle.ts')).addSupportBundleCommand,
    user: async () => (await import('./user/user.ts')).addUserCommand,
    login: async () => (await import('./user/login.ts')).addLoginCommand,
    logout: async () => (await import('./user/login.ts')).addLogoutCommand,
    whoami: async () => (await import('./user/whoami.ts')).addWhoamiCommand,
    acl: async () => (await import('./user/acl.ts')).addAclCommand,
    key: async () => (await import('./key/key.ts')).addKeyCommand,
    audit: async () => (await import('./audit/audit.ts')).addAuditCommand,
  },
  'Messages:': {
    topic: async () => (await import('./topic/topic.ts')).addTopicCommand,
    group: async () => (await import('./group/group.ts')).addGroupCommand,
    send: async () => (await import('./message/send.ts')).addSendCommand,
    consume: async () => (await import('./message/consume.ts')).addConsumeCommand,
    message: async () => (await import('./message/message.ts')).addMessageCommand,
    transaction: async () => (await import('./transaction/transaction.ts')).addTransactionCommand,
    dlq: async () => (await import('./dlq/dlq.ts')).addDlqCommand,
    account: async () => (await import('./account/account.ts')).addAccountCommand,
    definitions: async () => (await import('./definitions/definitions.ts')).addDefinitionsCommand,
    import: async () => (await import('./import/import.ts')).addImportCommand,
    export: async () => (await import('./export/export.ts')).addExportCommand,
  },
  [LOCAL]: {
    dev: async () => (await import('./dev/dev.ts')).addDevCommand,
    restore: async () => (await import('./backup/restore.ts')).addRestoreCommand,
    log: async () => (await import('./log/log.ts')).addLogCommand,
    recover: async () => (await import('./recover/recover.ts')).addRecoverCommand,
    'unsafe-recover': async () =>
      (await import('./recover/unsafe-recover.ts')).addUnsafeRecoverCommand,
    cert: async () => (await import('./revocation/revoke.ts')).addCertCommand,
    config: async () => (await import('./config/config.ts')).addConfigCommand,
    context: async () => (await import('./context/context.ts')).addContextCommand,
    completion: async () => (await import('./completion/completion.ts')).addCompletionCommand,
    version: async () => (await import('./support/version.ts')).addVersionCommand,
  },
};

/** Loads the command that the first argument names, or all if it names none. */
export function loadCommands(
  firstArgument = '',
): Promise<readonly { readonly heading: string; readonly add: AddCommand }[]> {
  const all = Object.entries(COMMANDS).flatMap(([heading, commands]) =>
    Object.entries(commands).map(([name, load]) => ({ heading, name, load })),
  );
  const wanted = firstArgument === 'status' ? 'cluster' : firstArgument;
  // Completion reads the whole tree.
  const named = all.filter(({ name }) => name === wanted && name !== 'completion');
  return Promise.all(
    (named.length > 0 ? named : all).map(async ({ heading, load }) => ({
      heading,
      add: await load(),
    })),
  );
}
