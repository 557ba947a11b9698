/** Reads the source of the server for English text that can reach the page without a reason code. `{}` stands for a value. */
import { readdirSync, readFileSync } from 'node:fs';

/** A folder stands for its files, without subfolders. */
const SOURCES = {
  'src/broker/group/': `admin/plan/ admin/changes/ admin/reconcilers/ admin/view/ admin/doctor.ts admin/admin.ts admin/users/users.ts
    messaging/quotas/handlers.ts topology/management/topics.ts core/metadata/capacity.ts core/metadata/metadata.ts
    core/leader/disk-space-gate.ts core/leader/proposer.ts messaging/pull/reset-offset.ts messaging/transactions/end-transaction.ts
    messaging/produce/message-type.ts messaging/account/ messaging/dead-letters/dead-letters.ts messaging/produce/send-rights.ts
    topology/moves/create-fixed.ts`,
  'src/broker/': `front/http/api/ front/access/access-gate.ts front/access/permissions.ts front/access/authenticator.ts front/access/current-rules.ts common/names.ts common/send-validation.ts
    front/access/grpc-principal.ts cluster/gateway-errors.ts cluster/whole-cluster.ts cluster/other-groups.ts`,
  'src/protocol/':
    'outlook-text.ts admin/survival.ts admin/pause.ts requests/sites.ts requests/standby.ts stored-elsewhere.ts',
  'src/replica/': 'two-site-stall.ts',
  'src/node/': 'broker/security/node-access.ts',
  'src/client/':
    'every-group.ts short-reason.ts call-outcome.ts call-client.ts call-stream.ts cluster-account.ts cluster-audit.ts cluster-checks.ts cluster-status.ts machine-risks.ts every-node.ts',
};

/** These can fail a request of the page too, and have no other sentence for it. */
const FAILING = {
  'src/broker/group/': `topology/catalogue/catalogue.ts topology/catalogue/changes.ts topology/catalogue/copy.ts topology/catalogue/scoped-changes.ts
    topology/spans/handlers.ts core/leader/ admin/message-trace/ core/messages/queues.ts messaging/produce/earlier-stores.ts
    messaging/produce/send-message.ts topology/spans/fixed-reset.ts topology/spans/span-states.ts core/standby/ admin/questions.ts
    admin/settings/ messaging/retention/topic-purger.ts messaging/query/`,
  'src/broker/cluster/':
    'fixed-views.ts leader-calls.ts placement.ts rule-versions.ts send-batcher.ts send-call.ts span-chains.ts',
  'src/broker/common/':
    'broker-api.ts broker-groups.ts held-bodies.ts parse-sql-filter.ts quota-meters.ts request-bounds.ts slices.ts',
  'src/client/': 'attempt.ts',
  'src/node/broker/': 'expander.ts ports/open-page.ts',
};

function pathsOf(sources: Readonly<Record<string, string>>): readonly string[] {
  const paths = Object.entries(sources).flatMap(([root, names]) =>
    names.split(/\s+/).flatMap((name) => {
      const path = root + name;
      return name.endsWith('/') ? readdirSync(path).map((file) => path + file) : [path];
    }),
  );
  // A joining node's refusal goes to its log, and so does the reason why a node does not migrate.
  return paths.filter((each) => /(?<!\.test|join-handler|migration)\.ts$/.test(each));
}

/** Errors that are made without a reason, although the page can show them. */
export function failuresWithoutReason(): readonly string[] {
  return [...pathsOf(SOURCES), ...pathsOf(FAILING)].flatMap((path) =>
    (readFileSync(path, 'utf8').match(/new (Broker|Admin)Error\((?!\.\.\.)[\s\S]*?;\n/g) ?? [])
      .filter((made) => !/\b(reason\s?[,:}]|because\()/.test(made))
      .map((made) => `${path}: ${made}`),
  );
}

export function serverSentences(): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (const path of pathsOf(SOURCES)) {
    // A failed assertion ends the process.
    const source = readFileSync(path, 'utf8').replace(/\bassert\([\s\S]*?\);\n/g, '');
    for (const text of textsIn(source)) {
      if (isProse(text) && !found.has(text)) found.set(text, path);
    }
  }
  return found;
}

/** It has a word, and a space beside it. Commands are not translated. */
function isProse(text: string): boolean {
  const words = text.replace(/`[^`]*`|--[\w-]+/g, '');
  return /[a-z]{2}[,.:]? | [(]?[a-z]{2}/.test(words) && !text.startsWith('mq-raft ');
}

const SKIPPED =
  /\/\/.*|\/\*[\s\S]*?\*\/|(?<=[(=,:?&|!] ?|return )\/(?:\[(?:\\.|[^\]])*\]|\\.|[^/\n])+\//y;
const QUOTED = /'((?:\\.|[^'])*)'|"((?:\\.|[^"])*)"/y;

/** All strings and templates, also those within templates. */
export function textsIn(source: string): readonly string[] {
  const texts: string[] = [];
  let [at, begun] = [0, ''];
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at;
    const match = pattern.exec(source);
    at += match?.[0].length ?? 0;
    return match;
  };
  /** Joins `'a' + 'b'`. */
  const add = (text: string): void => {
    texts.push(begun + text);
    begun = take(/\s*\+\s*(?=['`])/y) === null ? '' : (texts.pop() ?? '');
  };
  const readTemplate = (): void => {
    const before = begun;
    begun = '';
    const parts = [take(/(?:\\.|\$(?!\{)|[^`$])*/y)?.[0]];
    while (take(/\$\{/y) !== null) {
      readCode();
      parts.push(take(/(?:\\.|\$(?!\{)|[^`$])*/y)?.[0]);
    }
    at++;
    add(before + parts.join('{}'));
  };
  /** Up to the brace that closes it. */
  const readCode = (): void => {
    while (at < source.length) {
      if (take(SKIPPED) !== null) continue;
      const quoted = take(QUOTED);
      if (quoted !== null) add(quoted[1] ?? quoted[2] ?? '');
      const next = quoted === null ? source[at++] : '';
      if (next === '}') return;
      if (next === '{') readCode();
      if (next === '`') readTemplate();
    }
  };
  readCode();
  return texts.map((text) => text.replace(/\\(.)/g, '$1'));
}
