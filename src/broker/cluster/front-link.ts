/** Keeps the front's copy (front/state-copy.ts) current. Each update is delivered in the turn of its cause, before any reply. */
import { rowsOfValues } from '../../protocol/cluster-settings.ts';
import { acceptedTypes } from '../../protocol/message/message-types.ts';
import type { Replica } from '../../replica/replica.ts';
import type { LocalView } from '../common/broker-api.ts';
import type { StateUpdate } from '../common/views.ts';
import type { Gateway } from './gateway.ts';

type State = Replica['state'];
type Changes = Parameters<Parameters<State['watch']>[0]>[0];
type Named = 'topic' | 'group' | 'user';
type Deliver = (update: StateUpdate) => void;

/** Sends the whole copy at once. @returns the gateway as the front and the stopping node use it */
export function linkFront(state: State, gateway: Gateway, deliver: Deliver) {
  const push = (changes: Changes) => deliver(updateOf(state, gateway.local, changes));
  state.watch((changes) => {
    if (changes === null || changes.some(({ kind }) => kind !== 'rewind')) push(changes);
  });
  push(null);
  return {
    call: (request, context) => gateway.call(request, context),
    ...(gateway.send && { send: gateway.send }),
    submit: gateway.submit,
    makeTopic: (...asked) => gateway.makeTopic(...asked),
    // Only routes need the live nodes, the leader and `isUnused`, so they are pushed before this answer.
    elsewhere: (topic) => {
      // A message can enter a closed topic, and that is not reported as a change.
      if (state.layout(topic) !== null) push([{ kind: 'topic', name: topic }]);
      return gateway.elsewhere(topic).finally(() => push([]));
    },
    beginStopping: () => {
      gateway.beginStopping();
      push([]);
    },
    /** Answers to our own client name the leader. */
    onLeaderChange: () => push([]),
  } satisfies Partial<Gateway> & { onLeaderChange(): void };
}

function updateOf(state: State, local: LocalView, changes: Changes): StateUpdate {
  const rows = <T>(kind: Named, all: () => readonly string[], read: (name: string) => T) => {
    const names = changes?.flatMap((each) => (each.kind === kind ? [each.name] : []));
    return [...new Set(names ?? all())].map((name) => ({ name, value: read(name) }));
  };
  const topicOf = (name: string) => {
    if (state.layout(name) !== null) return local.topic(name);
    const config = state.topic(name);
    return config && { ...config, messageTypes: acceptedTypes(config) };
  };
  const { access, quotas } = state;
  const groupNames = () => state.groups().map(({ group }) => group);
  const userNames = () => access.users().map(({ user }) => user);
  const hasNewSettings = changes?.some(({ kind }) => kind === 'setting') ?? true;
  return {
    isWhole: changes === null,
    topics: rows('topic', () => state.topics().map(({ topic }) => topic), topicOf),
    consumerGroups: rows('group', groupNames, (name) => state.group(name)),
    users: rows('user', userNames, (name) => access.user(name)),
    quotas: changes?.flatMap((each) => (each.kind === 'quota' ? [each.quota] : [])) ?? quotas.all(),
    settings: hasNewSettings ? rowsOfValues(local.settings()) : [],
    liveNodes: local.liveNodes(),
    isLeaving: local.isLeaving(),
    hasLeader: local.hasLeader(),
  };
}
