/**
 * How a request finds its broker group in a cluster that has several, and how the answers of several groups become
 * one. Every request declares this. Nodes follow it in broker/cluster/router.ts, clients in client/routing-client.ts.
 */

/** Routes that depend on where a topic is: broker/cluster/placement.ts. */
export type TopicRouting =
  /** The one broker group that has the topic's ordered messages. */
  | { readonly to: 'orderHome'; readonly topic: string }
  /** One broker group that has the topic, or should create it; the asked node's own if it has it. */
  | { readonly to: 'holder'; readonly topic: string }
  /** For `receive`: each broker group that has the topic, until one has messages. */
  | { readonly to: 'holdersRoundRobin'; readonly topic: string };

type PlainRoute = 'askedGroup' | 'namedGroup' | 'catalogue' | 'issuers' | 'requester';

export type Route = TopicRouting | { readonly to: PlainRoute | 'everyGroup' | 'issuer' };

type TextField<R> = { [Name in keyof R]-?: R[Name] extends string ? Name : never }[keyof R];

/** Adds `brokerGroup` to each item. */
export type Mark = <Item>(items: readonly Item[]) => readonly Item[];

export type RouteDeclaration<R, A> = {
  /** Applies `name` to every handle in the answer, so that a later request finds the group that issued it. */
  readonly nameHandles?: (answer: A, name: (handle: string) => string) => A;
} & (
  | {
      /**
       * `askedGroup`: the broker group of the node that is asked.
       * `namedGroup`: the same, but a client must say which group it means.
       * `catalogue`: the leader of the asked group passes it to the catalogue's group, if there is a catalogue.
       * `issuers`: for `ack` and `renew`; each handle goes to the group that issued it.
       * `requester`: for `reply`; the group to which the waiting producer is connected.
       */
      readonly routeBy: PlainRoute | ((request: R) => TopicRouting | { readonly to: 'askedGroup' });
    }
  | {
      /** The broker group that issued the handle. */
      readonly routeBy: 'issuer';
      readonly handleField: TextField<R>;
    }
  | {
      /** Each broker group has a part. A client asks them all; a node answers for its own. */
      readonly routeBy: 'everyGroup';
      readonly merge: (a: A, b: A) => A;
      /** Throws if the parts that these broker groups have answered do not fit together. */
      readonly checkMerged?: (request: R, merged: A, brokerGroups: readonly string[]) => void;
      /** Marks the items of an answer that belong to one broker group, such as queues. */
      readonly locate?: (answer: A, mark: Mark) => A;
      /** If this field holds a named handle, a client asks only the group that issued it. */
      readonly handleField?: TextField<R>;
    }
);

/** A declaration as routers use it. The members are methods, so that the forms of all requests fit one type. */
export interface Routing<R, A> {
  routeOf(request: R): Route;
  readonly handleField?: PropertyKey;
  nameHandles?(answer: A, name: (handle: string) => string): A;
  merge?(a: A, b: A): A;
  checkMerged?(request: R, merged: A, brokerGroups: readonly string[]): void;
  locate?(answer: A, mark: Mark): A;
}

export function routingOf<R, A>({ routeBy, ...rest }: RouteDeclaration<R, A>): Routing<R, A> {
  if (typeof routeBy === 'function') return { ...rest, routeOf: routeBy };
  const route = { to: routeBy };
  return { ...rest, routeOf: () => route };
}

/** Merges answers that are the same in every broker group. */
export function keepFirst<A>(a: A): A {
  return a;
}

export function createdInAny<A extends { readonly created: boolean }>(a: A, b: A): A {
  return { ...a, created: a.created || b.created };
}

export function existedInAny<A extends { readonly existed: boolean }>(a: A, b: A): A {
  return { ...a, existed: a.existed || b.existed };
}

/** Merges the items that have the same name, and sorts by name. */
export function mergeByName<Item>(
  items: readonly Item[],
  nameOf: (item: Item) => string,
  merge: (a: Item, b: Item) => Item,
): readonly Item[] {
  const byName = new Map<string, Item>();
  for (const item of items) {
    const known = byName.get(nameOf(item));
    byName.set(nameOf(item), known === undefined ? item : merge(known, item));
  }
  return [...byName.values()].sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
}
