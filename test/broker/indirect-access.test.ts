/**
 * Whatever a user receives or causes to be stored, a rule allows. Every declared request is drawn with the names of two
 * tenants. The verdict comes from the answers and the log alone, never from what a request declares that it needs.
 */
import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { viewOf } from '../../src/base/bytes.ts';
import { intBelow } from '../../src/base/random-source.ts';
import { BrokerError, type BrokerGateway } from '../../src/broker/common/broker-api.ts';
import { recordPlaceAt } from '../../src/protocol/log/records.ts';
import { addresseeOf } from '../../src/protocol/message/addressee.ts';
import {
  decodeMessageRecord,
  type StoredMessage,
} from '../../src/protocol/message/message-record.ts';
import { BROKER_CALLS } from '../../src/protocol/requests/broker-requests.ts';
import { ACTIONS, type Action, type ResourceKind } from '../../src/protocol/security/access.ts';
import { decodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { extent } from '../extent.ts';
import { Prng } from '../prng.ts';
import { ABSENT_GROUP, type Form, RequestDrawer } from './drawn-requests.ts';
import {
  ALICE,
  asAlice,
  failOne,
  openTenants,
  type Right,
  secretOf,
  TENANTS,
  type TenantScene,
} from './tenant-scene.ts';

const FORMS: readonly Form[] = BROKER_CALLS.requests;
const DRAWS_PER_FIELD = extent(10, 30);

const all = (resource: ResourceKind, name: string) =>
  ACTIONS.map((action): Right => [resource, name, action]);
const OWN = [
  ...all('topic', 'orders'),
  ...all('group', 'billing'),
  ...all('group', ABSENT_GROUP),
  ...all('cluster', '*'),
];
const OTHERS = [...all('topic', 'payroll'), ...all('group', 'hr')];
/** Alice may do everything with her own tenant. With the other one: nothing, all but read, or only be in its group. */
const PROFILES: readonly (readonly Right[])[] = [
  OWN,
  [...OWN, ...OTHERS.filter(([, , action]) => action !== 'sub')],
  [...OWN, ['group', 'hr', 'sub']],
];

/** The rules of docs/access.md, said again. */
class Rules {
  readonly #rights: readonly Right[];

  constructor(rights: readonly Right[]) {
    this.#rights = rights;
  }

  /** Left out: any action. */
  has(resource: ResourceKind, name: string, action?: Action): boolean {
    return this.#rights.some(
      (right) => right[0] === resource && right[1] === name && (action ?? right[2]) === right[2],
    );
  }

  onTopic(topic: string, action?: Action): boolean {
    const [, kind, name = topic] = /^%(RETRY|DLQ|LITE)%(.*)/.exec(topic) ?? [];
    if (topic === '%BUNDLE%') return action !== 'sub';
    if (kind === undefined) return this.has('topic', name, action);
    if (kind === 'LITE') return this.onTopic(name, action);
    return this.has('group', name, action === 'pub' ? 'sub' : action);
  }

  /** The secrets in the text, with the topics where each belongs. */
  secretsIn(text: string) {
    return TENANTS.flatMap((tenant) => {
      const { group, topic } = tenant;
      const own = [topic, `%LITE%${topic}`];
      const homes = { fresh: own, failed: [...own, `%RETRY%${group}`, `%DLQ%${group}`] };
      return (['fresh', 'failed'] as const)
        .filter((state) => text.includes(secretOf(tenant, state)))
        .map((state) => ({
          secret: secretOf(tenant, state),
          homes: homes[state],
          isReadable: homes[state].some((home) => this.onTopic(home, 'sub')),
        }));
    });
  }

  breachesOfAnswer(answer: object): readonly string[] {
    const hidden = this.secretsIn(textOf(answer)).filter(({ isReadable }) => !isReadable);
    return hidden.map(({ secret }) => `received ${secret}`);
  }

  /** A member may give back its own copy. A replay stores that in the consumed topic, for the member's group alone. */
  #mayStore(message: StoredMessage): boolean {
    const group = addresseeOf(message);
    if (group === null) return this.onTopic(message.topic, 'pub');
    return this.has('group', group, 'sub') && this.onTopic(message.topic, 'sub');
  }

  breachesOfMessage(message: StoredMessage): readonly string[] {
    const { topic, body } = message;
    const [found] = this.secretsIn(textOf(body));
    if (found?.homes.includes(topic) === true) return [];
    return [
      ...(this.#mayStore(message) ? [] : [`stored in ${topic}`]),
      ...(found?.isReadable === false ? [`copied ${found.secret}`] : []),
    ];
  }

  /** A user with a right on a group may change its progress in the topic that it consumes. */
  breachesOfCommand(command: object): readonly string[] {
    const { group, topic } = command as { group?: string; topic?: string };
    if (group !== undefined && !this.has('group', group)) return [`changed group ${group}`];
    const isOfGroup = TENANTS.some((each) => each.group === group && each.topic === topic);
    return topic === undefined || isOfGroup || this.onTopic(topic)
      ? []
      : [`changed topic ${topic}`];
  }
}

function textOf(value: unknown): string {
  if (value instanceof Uint8Array) return Buffer.from(value).toString('latin1');
  if (typeof value === 'object' && value !== null) return Object.values(value).map(textOf).join();
  return String(value);
}

function* recordsIn(payload: Uint8Array) {
  for (let at = 0; at < payload.length;) {
    const { kind, sizeBytes } = recordPlaceAt(viewOf(payload), at);
    yield { isMessage: kind === 'message', bytes: payload.subarray(at, at + sizeBytes) };
    at += sizeBytes;
  }
}

async function unlessRefused<T>(work: Promise<T>): Promise<T | null> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof BrokerError) || error.code === 'internal') throw error;
    return null;
  }
}

type CallerTrust = (scene: TenantScene) => Pick<BrokerGateway, 'call'>;

interface Findings {
  /** `request: what it did` */
  readonly breaches: Set<string>;
  readonly answered: Set<string>;
}

async function explore(
  acceptor: CallerTrust,
  runs: readonly { readonly forms: readonly Form[]; readonly rights: readonly Right[] }[],
): Promise<Findings> {
  const [breaches, answered] = [new Set<string>(), new Set<string>()];
  // Opening a scene costs more than a run that changes nothing.
  const unchanged = new Map<readonly Right[], TenantScene>();
  for (const { forms, rights } of runs) {
    const scene = unchanged.get(rights) ?? (await openTenants(rights));
    unchanged.set(rights, scene);
    const { state } = scene.replica;
    const settings = () => JSON.stringify([state.groups(), state.topics()]);
    const [rules, random] = [new Rules(rights), new Prng(rights.length, forms[0]?.kind)];
    const drawer = new RequestDrawer(random, scene.names);
    const payloads: Uint8Array[] = [];
    scene.replica.onApplied(({ type, payload }) => type === 'data' && payloads.push(payload));
    const stored = () => payloads.splice(0).flatMap((payload) => [...recordsIn(payload)]);
    for (const form of shuffled(forms, random)) {
      const request = drawer.draw(form);
      const before = settings();
      const answer = await unlessRefused(acceptor(scene).call(request, scene.context));
      if (answer !== null) answered.add(form.kind);
      const records = stored();
      if (records.length > 0) unchanged.delete(rights);
      // A setting shows what it does when the next message fails.
      if (settings() !== before) {
        for (const tenant of TENANTS) await unlessRefused(failOne(scene, tenant));
        await scene.clock.advanceSettling(0);
        records.push(...stored().filter(({ isMessage }) => isMessage));
      }
      const found = records.flatMap(({ isMessage, bytes }) =>
        isMessage
          ? rules.breachesOfMessage(decodeMessageRecord(bytes))
          : rules.breachesOfCommand(decodeCommandRecord(bytes)),
      );
      for (const breach of [...found, ...rules.breachesOfAnswer(answer ?? {})])
        breaches.add(`${form.kind}: ${breach}`);
    }
  }
  return { breaches, answered };
}

/** The more fields a request has, the more draws it takes to meet a given choice of them. */
function shuffled(forms: readonly Form[], random: Prng): readonly Form[] {
  return forms
    .flatMap((form) =>
      Array<Form>(DRAWS_PER_FIELD * (Object.keys(form.fields).length + 1)).fill(form),
    )
    .map((form) => ({ form, rank: random.nextU32() }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ form }) => form);
}

const eachAlone = (forms: readonly Form[]) =>
  forms.flatMap((form) => PROFILES.map((rights) => ({ forms: [form], rights })));

const named = (...kinds: readonly string[]) => FORMS.filter(({ kind }) => kinds.includes(kind));

test('whatever a user receives or causes to be stored, a rule allows', async () => {
  const random = new Prng(1);
  const drawer = new RequestDrawer(random, { offsets: [], handles: [], ids: [] });
  // A super user may have everything. A sign-in has no user yet, and touches no message (sign-in.test.ts).
  const forms = FORMS.filter(
    (form) => form.needsOf(drawer.draw(form)) !== 'operator' && !form.kind.startsWith('signIn'),
  );
  const mixed = Array.from({ length: extent(0, 5) }, () => ({
    forms,
    rights: [...OWN, ...OTHERS].filter(() => intBelow(random, 2) === 0),
  }));
  const { breaches, answered } = await explore(asAlice, [...eachAlone(forms), ...mixed]);
  deepEqual([...breaches], []);
  const unanswered = forms.map(({ kind }) => kind).filter((kind) => !answered.has(kind));
  // A catch-up needs a catalogue, and is answered only in the mixed runs. Its answer has no fields.
  const expected = mixed.length === 0 ? ['catalogueCatchUp'] : [];
  deepEqual(unanswered, expected, 'teach drawn-requests.ts the fields of these');
});

test('the property finds the side doors of a gate that judges only the names in a request', async () => {
  const byNames: CallerTrust = ({ access, gateway }) => ({
    call: (request, context) => {
      const needs = BROKER_CALLS.formOf(request).needsOf(request);
      return access.withAuthorization(ALICE, needs, request, () => gateway.call(request, context));
    },
  });
  const forms = named('sendBack', 'groupChange', 'resetOffset');
  const { breaches } = await explore(byNames, eachAlone(forms));
  for (const breach of [
    'sendBack: copied secret-payroll-fresh',
    'groupChange: stored in payroll',
    'groupChange: copied secret-payroll-failed',
    'resetOffset: changed topic payroll',
  ])
    ok(breaches.has(breach), `${breach} is not among ${[...breaches].join('; ')}`);
});

test('the property finds each request about messages that is not judged at all', async () => {
  const kinds =
    `send sendDrafts recall transactionEnd transactionList receive pull ack changeInvisible
    deadLetter deadLetterList deadLetterReplay findByKey findByPlace messageFind messageBrowse offsetPut`.split(
      /\s+/,
    );
  const runs = named(...kinds).map((form) => ({ forms: [form, form], rights: OWN }));
  const { breaches } = await explore(({ gateway }) => gateway, runs);
  const found = new Set([...breaches].map((breach) => breach.split(':')[0]));
  deepEqual([...found].sort(), kinds.sort());
});
