/**
 * The user and ACL requests of RocketMQ's tools. The tools send each to every broker of a cluster in turn, so creating
 * something that already exists succeeds.
 */

import { RESPONSE_CODE as CODE } from '../../../../protocol/remoting/codes.ts';
import { extText, readExt } from '../../../../protocol/remoting/ext-fields.ts';
import {
  ACTIONS,
  type Action,
  RESOURCE_KINDS,
  type ResourceKind,
} from '../../../../protocol/security/access.ts';
import {
  type AccessRuleDescription,
  ask,
  type UserChangeRequest,
  type UserDescription,
} from '../../../common/broker-api.ts';
import { quoted } from '../../../common/names.ts';
import { jsonAnswer, OK, Refusal } from '../answer.ts';
import { type Environment, type Handler, type Peer, within } from '../environment.ts';
import { type Json, objects, parsed, text } from '../json-body.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';

const USER = { user: extText('username') };
const USER_FILTER = { filter: extText('filter', '') };
const SUBJECT = { subject: extText('subject'), resource: extText('resource', '') };
const POLICY = { type: extText('policyType', '') };
const ACL_FILTER = {
  subject: extText('subjectFilter', ''),
  resource: extText('resourceFilter', ''),
};
const SUBJECT_PREFIX = 'User:';

export const createUser: Handler = (frame, peer, environment) =>
  changeUser(frame, peer, environment, true);
export const updateUser: Handler = (frame, peer, environment) =>
  changeUser(frame, peer, environment, false);

async function changeUser(
  { fields, body }: Parameters<Handler>[0],
  peer: Peer,
  environment: Environment,
  mayCreate: boolean,
) {
  const { user } = readExt(USER, fields);
  const info = parsed(body);
  const secret = text(info, 'password');
  const [type, status] = [text(info, 'userType'), text(info, 'userStatus')];
  const request: UserChangeRequest = {
    kind: 'userChange',
    user,
    mayCreate,
    ...(secret !== '' && { secret }),
    ...(type !== '' && { isSuper: isFirstOf('user type', type, 'Super', 'Normal') }),
    ...(status !== '' && { isEnabled: isFirstOf('user status', status, 'enable', 'disable') }),
  };
  await ask(environment.gateway, request, within(environment, peer, LIMITS.callMs));
  return OK;
}

export const deleteUser: Handler = async ({ fields }, peer, environment) => {
  const request = { kind: 'userDelete', ...readExt(USER, fields) } as const;
  await ask(environment.gateway, request, within(environment, peer, LIMITS.callMs));
  return OK;
};

export const getUser: Handler = async ({ fields }, peer, environment) => {
  const { user } = readExt(USER, fields);
  const found = (await usersOf(peer, environment)).find((each) => each.user === user);
  return found === undefined ? OK : jsonAnswer(userInfo(found));
};

export const listUsers: Handler = async ({ fields }, peer, environment) => {
  const { filter } = readExt(USER_FILTER, fields);
  const users = await usersOf(peer, environment);
  return jsonAnswer(users.filter(({ user }) => user.includes(filter)).map(userInfo));
};

/** Replaces the user's existing rules for the same resources. */
export const putRules: Handler = async ({ fields, body }, peer, environment) => {
  const { subject } = readExt(SUBJECT, fields);
  const user = userOf(subject);
  const acl = parsed(body);
  checkMembers(acl, ['subject', 'policies']);
  const named = text(acl, 'subject');
  if (named !== '' && named !== subject) {
    throw invalid(`The request is for "${quoted(subject)}", its body for "${quoted(named)}".`);
  }
  const rules = objects(acl['policies'], LIMITS.listLengthMax).flatMap(rulesOf);
  if (rules.length === 0) throw invalid('The request has no rule. To remove rules, use deleteAcl.');
  const request = { kind: 'accessPut', user, rules, isReplaced: true } as const;
  await ask(environment.gateway, request, within(environment, peer, LIMITS.callMs));
  return OK;
};

export const deleteRules: Handler = async ({ fields }, peer, environment) => {
  const { subject, resource } = readExt(SUBJECT, fields);
  checkPolicyType(readExt(POLICY, fields).type);
  const choice = resource === '' ? { resource: null, pattern: '' } : resourceOf(resource);
  const request = { kind: 'accessTake', user: userOf(subject), ...choice, actions: [] } as const;
  await ask(environment.gateway, request, within(environment, peer, LIMITS.callMs));
  return OK;
};

export const getRules: Handler = async ({ fields }, peer, environment) => {
  const user = userOf(readExt(SUBJECT, fields).subject);
  const found = (await usersOf(peer, environment)).find((each) => each.user === user);
  return found === undefined ? OK : jsonAnswer(aclInfo(found));
};

export const listRules: Handler = async ({ fields }, peer, environment) => {
  const { subject, resource } = readExt(ACL_FILTER, fields);
  const infos = (await usersOf(peer, environment))
    .map((user) => aclInfo(user, resource))
    .filter((info) => info.subject.includes(subject) && info.policies.length > 0);
  return jsonAnswer(infos);
};

async function usersOf(peer: Peer, environment: Environment): Promise<readonly UserDescription[]> {
  const context = within(environment, peer, LIMITS.callMs);
  return (await ask(environment.gateway, { kind: 'userList' }, context)).users;
}

/** Omits the secret, although RocketMQ shows it. */
function userInfo({ user, isSuper, isEnabled }: UserDescription): object {
  const userType = isSuper ? 'Super' : 'Normal';
  return { username: user, userType, userStatus: isEnabled ? 'enable' : 'disable' };
}

function aclInfo({ user, rules }: UserDescription, filter = '') {
  const entries = rules
    .map(({ resource, pattern, actions, sources, isDenied }) => ({
      resource: `${capital(resource)}:${pattern}`,
      actions: actions.map(capital),
      sourceIps: sources,
      decision: isDenied ? 'Deny' : 'Allow',
    }))
    .filter((entry) => entry.resource.includes(filter));
  const policies = entries.length === 0 ? [] : [{ policyType: 'Custom', entries }];
  return { subject: SUBJECT_PREFIX + user, policies };
}

function userOf(subject: string): string {
  if (subject.startsWith(SUBJECT_PREFIX)) return subject.slice(SUBJECT_PREFIX.length);
  throw invalid(`The subject is "${quoted(subject)}"; write User:NAME.`);
}

function rulesOf(policy: Json): readonly AccessRuleDescription[] {
  checkMembers(policy, ['policyType', 'entries']);
  checkPolicyType(text(policy, 'policyType'));
  return objects(policy['entries'], LIMITS.listLengthMax).map(ruleOf);
}

/** RocketMQ consults a `Default` policy only if no other matches. Here one would overrule a wider denial, so it is refused. */
function checkPolicyType(type: string): void {
  if (type === '' || type.toLowerCase() === 'custom') return;
  throw invalid(`The policy type is "${quoted(type)}"; only Custom is supported.`);
}

/** Refuses unknown JSON members: an ignored one may have been meant to restrict the rule. */
function checkMembers(json: Json, known: readonly string[]): void {
  const odd = Object.keys(json).find((name) => !known.includes(name) && json[name] !== null);
  if (odd === undefined) return;
  throw invalid(`The field "${quoted(odd)}" is unknown. Valid fields are ${known.join(', ')}.`);
}

/** The comparison is case-insensitive, as in RocketMQ. */
function isFirstOf(what: string, word: string, first: string, second: string): boolean {
  const at = [first, second].findIndex((each) => each.toLowerCase() === word.toLowerCase());
  if (at >= 0) return at === 0;
  throw invalid(`The ${what} is "${quoted(word)}"; write ${first} or ${second}.`);
}

function ruleOf(entry: Json): AccessRuleDescription {
  checkMembers(entry, ['resource', 'actions', 'sourceIps', 'decision']);
  const actions = textsIn(entry, 'actions').flatMap(actionsNamed);
  const isDenied = !isFirstOf('decision', text(entry, 'decision'), 'Allow', 'Deny');
  const sources = textsIn(entry, 'sourceIps');
  return { ...resourceOf(text(entry, 'resource')), actions, isDenied, sources };
}

function resourceOf(named: string): Pick<AccessRuleDescription, 'resource' | 'pattern'> {
  const [kind = '', ...rest] = named.split(':');
  const resource = RESOURCE_KINDS.find((each: ResourceKind) => each === kind.toLowerCase());
  if (resource !== undefined && rest.length > 0) return { resource, pattern: rest.join(':') };
  throw invalid(
    `The resource is "${quoted(named)}"; write Topic:NAME, Group:NAME or Cluster:NAME.`,
  );
}

function actionsNamed(name: string): readonly Action[] {
  const word = name.toLowerCase();
  if (word === 'all') return ACTIONS;
  const action = ACTIONS.find((each) => each === word);
  if (action !== undefined) return [action];
  throw invalid(
    `"${quoted(name)}" is not an action. Valid actions are All, ${ACTIONS.map(capital).join(', ')}.`,
  );
}

function textsIn(json: Json, name: string): readonly string[] {
  const value = json[name] ?? [];
  if (Array.isArray(value) && value.every((each) => typeof each === 'string')) return value;
  throw invalid(`"${name}" is not a list of strings.`);
}

function invalid(message: string): Refusal {
  return new Refusal(CODE.invalidParameter, message);
}

function capital(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1);
}
