/**
 * The vocabulary of access control, from RocketMQ's ACL 2.0. A rule gives a user actions on topics, consumer groups or
 * the cluster; a request declares which it `needs`.
 */

/** The log stores these bits, so they never change. */
export const ACTION_BITS = {
  pub: 1,
  sub: 2,
  create: 4,
  update: 8,
  delete: 16,
  get: 32,
  list: 64,
} as const;
export type Action = keyof typeof ACTION_BITS;
export const ACTIONS = Object.keys(ACTION_BITS) as readonly Action[];
export const ALL_ACTIONS = ACTIONS.reduce((bits, action) => bits | ACTION_BITS[action], 0);

/** The log stores these numbers, so they never change. */
export const RESOURCE_NUMBERS = { topic: 1, group: 2, cluster: 3 } as const;
export type ResourceKind = keyof typeof RESOURCE_NUMBERS;
export const RESOURCE_KINDS = Object.keys(RESOURCE_NUMBERS) as readonly ResourceKind[];

/** A right on one resource; any one of the actions suffices. */
export interface Need {
  readonly resource: ResourceKind;
  /** Empty: the cluster. */
  readonly name: string;
  readonly anyOf: readonly Action[];
}

/**
 * What a request requires of its caller. `anybody`: nothing. `anyUser`: valid credentials. `operator`: a super user or
 * a node of the cluster. A list: all of these rights.
 */
export type Needs = 'anybody' | 'anyUser' | 'operator' | readonly Need[];

export function onTopic(name: string, ...anyOf: readonly Action[]): Need {
  return { resource: 'topic', name, anyOf };
}

export function onGroup(name: string, ...anyOf: readonly Action[]): Need {
  return { resource: 'group', name, anyOf };
}

export function onCluster(...anyOf: readonly Action[]): Need {
  return { resource: 'cluster', name: '', anyOf };
}

/** A member of a group consumes the topic. */
export function consumes({ group, topic }: Readonly<Record<'group' | 'topic', string>>): Needs {
  return [onGroup(group, 'sub'), onTopic(topic, 'sub')];
}

export function actionsOf(bits: number): readonly Action[] {
  return ACTIONS.filter((action) => (bits & ACTION_BITS[action]) !== 0);
}

export function bitsOf(actions: readonly Action[]): number {
  return actions.reduce((bits, action) => bits | ACTION_BITS[action], 0);
}
