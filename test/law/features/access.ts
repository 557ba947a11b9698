/** The cluster requires access control. All applications sign as one user, while guests come and lose their rights. */

import type { NodeId } from '../../../src/base/units.ts';
import { NO_OPTIONS } from '../../../src/protocol/admin/admin.ts';
import type { BrokerRequest } from '../../../src/protocol/broker-api.ts';
import { Guest } from '../clients/guest.ts';
import { ACCESS_CONTROL, APPLICATION, Program } from '../clients/program.ts';
import { type Attempt, type Grant, judgeAttempt } from '../model/access.ts';
import type { BrokerGroup } from '../world/broker-group.ts';
import { patience } from '../world/patience.ts';
import { asFault, trouble } from './faults.ts';
import type { Feature, Stage } from './feature.ts';

/** The bounds of docs/access.md, and the settings of the run. */
const STALE_MS = 10_000;
const LEADERLESS_MS = 20_000;
const SILENCE_MS = 40_000;
/** The age of a copy of the catalogue when nothing is wrong. */
const COPY_AGE_MS = 8_000;

const PAUSE_MS = 1_000;
/** By run: how many guests have come. */
const GUEST_COUNTS = new WeakMap<object, number>();
const STAY_MS_MAX = 12_000;
/** How long a removed guest goes on after its last bound. */
const INSISTS_MS = 6_000;
const LAST_TRIES_MAX = 60;
const QUICK: readonly Attempt['what'][] = ['store', 'store', 'pull', 'change'];
const REVOCATIONS = ['deleted', 'disabled', 'rotated', 'ruled out'] as const;

export const ACCESS: Feature = {
  name: ACCESS_CONTROL,
  perMinute: 'once',
  act: async (stage) => {
    const { cluster } = stage;
    await addUser(stage, APPLICATION.user, '*');
    for (const group of [...cluster.groups]) await enforce(stage, group);
    cluster.settings['access-mode'] = 'enforce';
    if (cluster.hasSeveral) stage.spawn(() => excuseSilence(stage));
    stage.afterFaults.push(() => servesEverywhere(stage));
    return true;
  },
};

export const GUESTS: Feature = {
  name: 'guests',
  needs: ACCESS_CONTROL,
  perMinute: 2,
  marks: [
    ...REVOCATIONS.map((how) => `user ${how}`),
    ...['store', 'receive', 'pull', 'change'].map((what) => `guest ${what} served`),
    'guest store denied',
    'guest receive denied',
  ],
  act: (stage) => visit(stage, false),
};

export const MISSED_REVOCATION: Feature = {
  name: 'revocation that a group misses',
  needs: ACCESS_CONTROL,
  perMinute: 0.15,
  act: (stage) => visit(stage, true),
};

async function addUser({ operator }: Stage, user: string, pattern: string): Promise<boolean> {
  const secret = secretOf(user);
  if (!(await operator.ask({ kind: 'userChange', user, mayCreate: true, secret }))) return false;
  const actions = ['pub', 'sub', 'create', 'update', 'delete'] as const;
  const rule = { pattern, actions, isDenied: false, sources: [] };
  const rules = (['topic', 'group'] as const).map((resource) => ({ ...rule, resource }));
  return (await operator.ask({ kind: 'accessPut', user, rules, isReplaced: false })) !== null;
}

function secretOf(user: string): string {
  return user === APPLICATION.user ? APPLICATION.secret : `secret of ${user}`;
}

/** As `cluster require` does. It is refused while a member is down. */
async function enforce({ ledger, operator, timeline }: Stage, group: BrokerGroup): Promise<void> {
  const root = { user: 'root', mayCreate: true, isSuper: true, secret: secretOf('root') };
  await operator.ask({ kind: 'userChange', ...root });
  const request = { kind: 'require', accessMode: 'enforce', mayLower: false } as const;
  const options = { ...NO_OPTIONS, actor: 'operator' };
  const call = { remainingMs: PAUSE_MS, hops: 0, stale: false, request, options };
  const goOn = patience(timeline);
  while (!enforces(group)) {
    goOn(`${group.options.name} still does not enforce access control`);
    // The timers of a node that dies never fire, so the answer is not awaited.
    void group.leader?.parts.admin.answer(call, new AbortController().signal);
    await timeline.sleep(PAUSE_MS);
  }
  ledger.tell(null, `${group.options.name} enforces`);
}

function enforces({ options }: BrokerGroup): boolean {
  return options.log.state.admin.required?.accessMode === 'enforce';
}

/** Short outages of the catalogue can add up to one after which users are told to try again. */
async function excuseSilence({ cluster, ledger, timeline }: Stage): Promise<void> {
  for (let heardMs = 0; ; await timeline.sleep(PAUSE_MS)) {
    const nowMs = ledger.nowMs();
    const isStale = cluster.groups.some(({ staleUntilMs }) => staleUntilMs > nowMs);
    const isDown = cluster.named(cluster.founder)?.leader == null || cluster.barriers.size > 0;
    if (!isStale && !isDown) heardMs = nowMs;
    else if (nowMs - heardMs > SILENCE_MS - COPY_AGE_MS)
      ledger.faults.push({ host: null, fromMs: nowMs, untilMs: nowMs + PAUSE_MS });
  }
}

/** @param isMissed a broker group hears nothing from the catalogue from the revocation on */
async function visit(stage: Stage, isMissed: boolean): Promise<boolean> {
  const { cluster, ledger, operator, random, timeline } = stage;
  const groups = [...cluster.groups];
  const isEnforced = groups.every(enforces) && cluster.settings['access-mode'] === 'enforce';
  if (!isEnforced || (isMissed && groups.length < 2)) return false;
  const number = GUEST_COUNTS.get(ledger) ?? 0;
  GUEST_COUNTS.set(ledger, number + 1);
  const user = `guest${number}x`;
  await operator.ask({ kind: 'topicPut', topic: user, queueCount: 1 });
  for (const group of [user, `${user}-pull`])
    await operator.ask({ kind: 'groupChange', group, mayCreate: true });
  if (await addUser(stage, user, `${user}*`)) {
    ledger.tell(null, `${user} is a user`);
    const boundMs = boundsAfter(0);
    const grant: Grant = { user, revokingMs: Infinity, revokedMs: Infinity, boundMs };
    const programs = startGuest(stage, number, grant, groups);
    await timeline.sleep(random.below(STAY_MS_MAX));
    await revoke(stage, grant, isMissed ? groups.at(-1) : undefined);
    await timeline.sleep(watchedMs(grant) + INSISTS_MS);
    for (const program of programs) program.kill();
  }
  await operator.ask({ kind: 'topicDelete', topic: user });
  return true;
}

function startGuest(stage: Stage, number: number, grant: Grant, groups: readonly BrokerGroup[]) {
  const { cluster, ledger, random, saw } = stage;
  const { user } = grant;
  const network = `10.${4 + (number >> 8)}.${number & 255}`;
  const credentials = { user, secret: secretOf(user) };
  const guest = new Guest(new Program(stage, `${network}.1`, credentials), user);
  const host = new Guest(new Program(stage, `${network}.2`), user);
  const anyNode = (): NodeId => {
    const { memberIds } = random.pick(groups.filter((each) => cluster.groups.includes(each)));
    return random.pick(memberIds);
  };
  const tryOnce = async (what: Attempt['what']): Promise<void> => {
    const attempt = await guest.attempt(what, anyNode());
    saw(`guest ${what} ${attempt.outcome}`);
    judgeAttempt(ledger, grant, attempt);
  };
  guest.program.every(PAUSE_MS / 2, () => tryOnce(random.pick(QUICK)));
  guest.program.every(PAUSE_MS, () => tryOnce('receive'));
  // Keeps messages coming for the polls of the guest.
  host.program.every(3 * PAUSE_MS, () => host.attempt('store', anyNode()));
  return [guest.program, host.program];
}

/** Lasts as long as a node without a leader would serve pulls if access control were off. */
function watchedMs({ boundMs }: Grant): number {
  return boundMs.change + LEADERLESS_MS;
}

/** The leader checks what reaches it. A follower decides alone about its own reads, and about what it passes to other groups. */
function boundsAfter(lateMs: number, hasSeveral = false): Grant['boundMs'] {
  const passedMs = lateMs + (hasSeveral ? STALE_MS : 0);
  return { store: passedMs, receive: passedMs, change: lateMs, pull: lateMs + STALE_MS };
}

async function revoke(stage: Stage, grant: Grant, missing?: BrokerGroup): Promise<void> {
  const { cluster, ledger, operator, random, saw, timeline } = stage;
  const how = random.pick(REVOCATIONS);
  const request = revocationOf(how, grant.user);
  const isMissed = missing !== undefined;
  grant.boundMs = boundsAfter(isMissed ? SILENCE_MS : 0, cluster.hasSeveral);
  if (isMissed) {
    const span = { fromMs: ledger.nowMs(), untilMs: ledger.nowMs() + watchedMs(grant) };
    missing.staleUntilMs = Math.max(missing.staleUntilMs, span.untilMs);
    ledger.staleCopies.push(span);
    trouble(
      stage,
      `${missing.options.name} hears nothing from the catalogue until ${span.untilMs}`,
    );
    stage.spawn(() => asFault(stage, () => timeline.sleep(watchedMs(grant))));
  }
  grant.revokingMs = ledger.nowMs();
  if ((await operator.ask(request, isMissed ? cluster.founder : undefined)) === null) return;
  grant.revokedMs = ledger.nowMs();
  ledger.tell(null, `${grant.user} is ${how}`);
  saw(`user ${how}`);
}

function revocationOf(how: (typeof REVOCATIONS)[number], user: string): BrokerRequest {
  switch (how) {
    case 'deleted':
      return { kind: 'userDelete', user };
    case 'disabled':
      return { kind: 'userChange', user, mayCreate: false, isEnabled: false };
    case 'rotated':
      return { kind: 'userChange', user, mayCreate: false, secret: 'that the guest lacks' };
    case 'ruled out':
      return { kind: 'accessTake', user, resource: 'topic', pattern: `${user}*`, actions: [] };
  }
}

/** After the faults, each node serves a user that is newer than all of them. */
async function servesEverywhere(stage: Stage): Promise<void> {
  const { cluster, ledger, operator, timeline } = stage;
  const user = 'last';
  await addUser(stage, user, `${user}*`);
  const guest = new Guest(new Program(stage, '10.3.255.1', { user, secret: secretOf(user) }), user);
  const grant = { user, revokingMs: Infinity, revokedMs: Infinity, boundMs: boundsAfter(0) };
  for (const group of [...cluster.groups]) {
    for (const nodeId of group.memberIds) {
      for (let count = 1; cluster.groups.includes(group); count++) {
        const attempt = await guest.attempt('change', nodeId);
        judgeAttempt(ledger, grant, attempt);
        if (attempt.outcome === 'served') break;
        if (count === LAST_TRIES_MAX)
          return ledger.violate('lockedOut', `${nodeId} never served ${user}`, null, null);
        await timeline.sleep(PAUSE_MS);
      }
    }
  }
  guest.program.kill();
  await operator.ask({ kind: 'topicDelete', topic: user });
}
