/** How broker groups find the catalogue and copy it, and how operators settle what differs (ADR-24). */

import { LEVEL_OF } from '../level-of.ts';
import { onCluster } from '../security/access.ts';
import {
  field,
  flag,
  list,
  message,
  text,
  u32,
  u32List,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { listOf, optional, word } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { itemIds } from './item-ids.ts';
import { declaredLoss } from './lost-groups.ts';
import { placement } from './placement.ts';
import { requirement } from './security.ts';

/**
 * `home`: this broker group has the catalogue. `promised`: it has chosen a home, and founds no catalogue of its own.
 * `copying`: it is fetching a whole copy. `following`: it fetches the changes.
 */
export const PHASES = ['none', 'home', 'promised', 'copying', 'following'] as const;
export type CataloguePhase = (typeof PHASES)[number];

const topicSettings = {
  /** The count excludes the queues for priorities, which each broker group adds for itself. */
  queueCount: field(1, u32),
  permission: field(2, u32),
  messageTypes: field(3, u32List),
  isClassicExempt: field(4, flag),
  minRetentionMs: field(5, u64),
  maxRetentionMs: field(6, u64),
  liteExpiryMs: field(7, u64),
  keepsUnconsumed: field(8, flag),
  /** The topic's own values of the cluster's settings: `key=value`, separated by spaces. */
  settings: field(9, optional(text)),
};

const groupSettings = {
  maxAttempts: field(1, u32),
  fifo: field(2, flag),
  firstDelayMs: field(3, u64),
  lastDelayMs: field(4, u64),
  deadLetterTopic: field(5, text),
  isExclusive: field(6, flag),
  /** Absent unless true. */
  isPaused: field(7, optional(flag)),
  delaysMs: field(8, optional(u32List)),
  /** Absent unless true. */
  isWildcard: field(9, optional(flag)),
  /** Absent unless true. */
  holdsOrder: field(10, optional(flag)),
};

const userSettings = {
  isSuper: field(1, flag),
  isEnabled: field(2, flag),
  /** The sealed secrets. The last one is the current secret, and does not expire. */
  secrets: field(3, list({ sealedSecret: field(1, text), validUntilMs: field(2, u64) })),
  rules: field(
    4,
    list({
      resource: field(1, u32),
      pattern: field(2, text),
      actions: field(3, u32),
      isDenied: field(4, flag),
      sources: field(5, text),
    }),
  ),
};

const membership = { number: field(1, u32), isLeaving: field(2, flag), heir: field(3, text) };

/** One thing in the catalogue, as it is now. It has the member of its kind, or none if it does not exist. */
const item = {
  /** The item's kind, a space and its name: `topic orders`. */
  key: field(1, text),
  /** The version at which the item entered the catalogue; 0 if it is not in it. Distinguishes items of the same name. */
  id: field(2, u64),
  createdAtMs: field(3, u64),
  topic: field(4, optional(message(topicSettings))),
  placement: field(5, optional(message(placement))),
  group: field(6, optional(message(groupSettings))),
  user: field(7, optional(message(userSettings))),
  limit: field(8, optional(u64)),
  membership: field(9, optional(message(membership))),
  required: field(10, optional(message(requirement))),
  /** The value of a setting of the cluster. */
  setting: field(11, optional(text)),
  /** Beside `membership`: the broker group has not retired, but was lost. */
  loss: field(20, optional(message(declaredLoss))),
  /** Beside `topic` or `group`: JSON pairs of a broker group and the settings in which it differs. */
  overrides: field(21, optional(text)),
  /** In a read by keys: the version at which the topic was deleted, if the journal still has it. */
  deletedAt: field(22, optional(u64)),
};

/** A place in the history of a catalogue. */
export const position = {
  catalogueId: field(1, text),
  /** Counts the changes. */
  version: field(2, u64),
  /** A checksum of all changes so far. A restored catalogue reaches the same version with another one. */
  mark: field(3, u32),
};

const state = {
  /** The broker group that has the catalogue; empty if none is known. */
  home: field(1, text),
  phase: field(2, word(PHASES)),
  position: field(3, message(position)),
  /** The list includes retired broker groups. */
  brokerGroups: field(
    4,
    list({ ...membership, brokerGroup: field(4, text), isLost: field(5, optional(flag)) }),
  ),
};

/** Reads the state from the asked node's copy, which may be behind. */
export const catalogueState = defineRequest('catalogueState', 1000, {
  needs: 'anyUser',
  since: LEVEL_OF.catalogue,
  answeredBy: 'askedNode',
  fields: {},
  answer: answer('catalogueState', 1000, state),
  routeBy: 'askedGroup',
});

const difference = { key: field(1, text), sentence: field(2, text) };

/** The leader's report on how its broker group relates to the catalogue. */
export const catalogueStanding = defineRequest('catalogueStanding', 1001, {
  needs: ({ withDifferences }) => (withDifferences ? 'operator' : [onCluster('get')]),
  since: LEVEL_OF.catalogue,
  fields: { withDifferences: field(1, flag) },
  answer: answer('catalogueStanding', 1001, {
    ...state,
    featureLevel: field(5, u32),
    /** 2: the broker group has topics. 1: it has users. The group with the highest value becomes the home. */
    seniority: field(6, u32),
    /** Why the broker group cannot join or copy; empty if it can. */
    trouble: field(7, text),
    differences: field(8, list(difference)),
  }),
  routeBy: 'namedGroup',
});

/** Gives the broker group a number. The first one to ask makes the asked group found the catalogue. */
export const catalogueJoin = defineRequest('catalogueJoin', 1002, {
  needs: 'operator',
  since: LEVEL_OF.catalogue,
  fields: {
    brokerGroup: field(1, text),
    /** The topics that the joining broker group has. The other spread topics are closed there. */
    topics: field(2, listOf(text)),
    /** The number that the broker group had before a restore of the catalogue; 0 if none. */
    number: field(3, u32),
  },
  answer: answer('catalogueJoined', 1002, { position: field(1, message(position)) }),
  routeBy: 'namedGroup',
});

/** Reads the changes after a position, or a page of all items, or the named items. */
export const catalogueRead = defineRequest('catalogueRead', 1003, {
  needs: 'operator',
  since: LEVEL_OF.catalogue,
  fields: {
    position: field(1, message(position)),
    /** How long to wait for a change. */
    waitMs: field(2, u32),
    /** Asks for a page of all items, from this key on. Empty: the first page. */
    from: field(3, optional(text)),
    keys: field(4, listOf(text)),
  },
  answer: answer('catalogueRead', 1003, {
    /** `tooOld`: the changes since then are forgotten. `parted`: the position is not in this catalogue's history. */
    outcome: field(1, word(['items', 'tooOld', 'parted'])),
    /** The reader's position after this answer; for `tooOld`, the position where a whole copy begins. */
    position: field(2, message(position)),
    /** The catalogue version at which the items were read. */
    readAt: field(3, u64),
    items: field(4, list(item)),
    /** Where the next page begins; empty: this is the last. */
    next: field(5, text),
    /** The history of the catalogue's log. The answer is rejected once a restore has replaced that history. */
    history: field(6, text),
  }),
  routeBy: 'namedGroup',
});

/**
 * The answer comes once the asked broker group has every change that the catalogue had before the request.
 *
 * It shows nothing, and only waits for what the group does anyway. As administration, it would be refused when the
 * catalogue's leader connects from an address that it does not advertise, and no topic's deletion could end.
 */
export const catalogueCatchUp = defineRequest('catalogueCatchUp', 1004, {
  needs: 'anyUser',
  since: LEVEL_OF.catalogue,
  fields: {},
  answer: answer('catalogueCaughtUp', 1004, {}),
  routeBy: 'namedGroup',
});

/** The items as the asked broker group has them, whether or not they are in the catalogue. */
export const catalogueOwn = defineRequest('catalogueOwn', 1005, {
  needs: 'operator',
  since: LEVEL_OF.catalogue,
  fields: { keys: field(1, listOf(text)) },
  answer: answer('catalogueOwn', 1005, { items: field(1, list(item)) }),
  routeBy: 'namedGroup',
});

/** The catalogue takes an item as a broker group has it. */
export const catalogueTake = defineRequest('catalogueTake', 1006, {
  needs: 'operator',
  since: LEVEL_OF.catalogue,
  fields: {
    key: field(1, text),
    from: field(2, text),
    mayReplace: field(3, flag),
    /** A tool has created the topic in that broker group, or is about to change it there. All others keep their settings. */
    scoped: field(4, optional(word(['created', 'changed'] as const))),
  },
  answer: answer('catalogueTaken', 1006, {}),
  routeBy: 'catalogue',
});

/** The asked broker group gives up its own form of an item for the catalogue's. No topic is deleted. */
export const catalogueSettle = defineRequest('catalogueSettle', 1007, {
  needs: 'operator',
  since: LEVEL_OF.catalogue,
  fields: { key: field(1, text) },
  answer: answer('catalogueSettled', 1007, {
    /** What still differs; empty: nothing. */
    sentence: field(1, text),
  }),
  routeBy: 'namedGroup',
});

/** The asked broker group forgets its position and joins as it would after an upgrade, keeping all that it has. */
export const catalogueRejoin = defineRequest('catalogueRejoin', 1008, {
  needs: 'operator',
  since: LEVEL_OF.catalogue,
  fields: {},
  answer: answer('catalogueRejoined', 1008, {}),
  routeBy: 'namedGroup',
});

/** A restored catalogue reads a page of the asked broker group's copy. */
export const catalogueCopyRead = defineRequest('catalogueCopyRead', 1077, {
  needs: 'operator',
  since: LEVEL_OF.catalogue,
  /** Empty: the first page. */
  fields: { from: field(1, text) },
  answer: answer('catalogueCopyRead', 1077, {
    position: field(1, message(position)),
    items: field(2, list(item)),
    /** Items of the catalogue that this group lacks, or has in a form of its own. */
    differingKeys: field(3, listOf(text)),
    /** Where the next page begins; empty: this is the last. */
    next: field(4, text),
  }),
  routeBy: 'namedGroup',
});

/** The asked broker group keeps its form of an item through the catalogue's next change, or compares the two again. */
export const catalogueDetach = defineRequest('catalogueDetach', 2003, {
  needs: 'operator',
  since: LEVEL_OF.scopedChanges,
  fields: { key: field(1, text), isDetached: field(2, flag) },
  answer: answer('catalogueDetached', 2003, {}),
  routeBy: 'namedGroup',
});

/** A broker group takes up its share of a topic, or gives it up. */
export const catalogueShare = defineRequest('catalogueShare', 2004, {
  needs: 'operator',
  since: LEVEL_OF.scopedChanges,
  fields: {
    topic: field(1, text),
    brokerGroup: field(2, text),
    isTaken: field(3, flag),
    ids: itemIds(41),
  },
  answer: answer('catalogueShared', 2004, {
    /** No other broker group has a share, so the whole topic may be deleted. */
    isLast: field(1, flag),
  }),
  routeBy: 'catalogue',
});

/** A broker group gets the named settings in the given form as overrides. No names: its overrides of the item end. */
export const catalogueOverride = defineRequest('catalogueOverride', 2085, {
  needs: 'operator',
  since: LEVEL_OF.overrides,
  fields: {
    key: item.key,
    /** 0: the form is that of a consumer group which the broker group does not follow, so it holds for any id. */
    id: item.id,
    brokerGroup: field(3, text),
    form: field(4, message({ topic: item.topic, group: item.group })),
    names: field(5, listOf(text)),
    /** The broker group has deleted the consumer group. */
    isDeleted: field(6, optional(flag)),
  },
  answer: answer('catalogueOverridden', 2085, {
    /** false: the catalogue no longer has the item with this id. One of 0.6.0 also says so until it has read all feature levels. */
    isStored: field(1, flag),
  }),
  routeBy: 'catalogue',
});

/** The catalogue is about to create this topic as a fixed one. */
const topicReserve = defineRequest('topicReserve', 2086, {
  needs: 'operator',
  since: LEVEL_OF.reservations,
  fields: { topic: field(1, text) },
  answer: answer('topicReserved', 2086, {
    /** false: the broker group has used a topic of that name. */
    isFree: field(1, flag),
  }),
  routeBy: 'namedGroup',
});

/** The catalogue answers when each creation of the topic that began before the request has succeeded or failed for good. */
const creationAwait = defineRequest('creationAwait', 2087, {
  needs: 'operator',
  since: LEVEL_OF.reservations,
  fields: { topic: field(1, text) },
  answer: answer('creationEnded', 2087, {}),
  routeBy: 'namedGroup',
});

export const CATALOGUE_REQUESTS = [
  catalogueState,
  catalogueStanding,
  catalogueJoin,
  catalogueRead,
  catalogueCatchUp,
  catalogueOwn,
  catalogueTake,
  catalogueSettle,
  catalogueRejoin,
  catalogueCopyRead,
  catalogueDetach,
  catalogueShare,
  catalogueOverride,
  topicReserve,
  creationAwait,
] as const;

export type CatalogueKind = (typeof CATALOGUE_REQUESTS)[number]['kind'];
export type CatalogueItem = ValueOf<typeof item>;
export type CataloguePosition = ValueOf<typeof position>;
export type CatalogueDifference = ValueOf<typeof difference>;
export type CatalogueJoinRequest = RequestOf<typeof catalogueJoin>;
export type CatalogueReadRequest = RequestOf<typeof catalogueRead>;
export type CatalogueStandingRequest = RequestOf<typeof catalogueStanding>;
export type CatalogueTakeRequest = RequestOf<typeof catalogueTake>;
export type CatalogueCopyReadRequest = RequestOf<typeof catalogueCopyRead>;
export type CatalogueOverrideRequest = RequestOf<typeof catalogueOverride>;
