/**
 * The changes that an operator can ask of a group.
 *
 * A change names a target state. Repeating it resumes where it stands, and answers `alreadySo` when nothing is
 * left. One call does what can be done at once. During a long step, such as a new node copying the log, it
 * answers `pending`, and the caller repeats the request.
 */
import { LEVEL_OF } from '../level-of.ts';
import { failureReason, listOf, optional, orNull, word } from '../requests/call-fields.ts';
import {
  answer,
  defineRequest,
  type MessageForm,
  type MessageOf,
} from '../requests/define-request.ts';
import { REQUIRABLE } from '../requests/security.ts';
import { location, policyChange } from '../requests/sites.ts';
import { onCluster } from '../security/access.ts';
import { field, flag, list, logIndex, message, nodeId, text, u32 } from '../wire/record-fields.ts';
import { ticket } from './admin-join.ts';
import { checkFields, plan } from './admin-plan.ts';
import { catchupReport } from './admin-report.ts';

const changes = [onCluster('update')];
export const aboutNode = { nodeId: field(1, nodeId) };
const aboutNodes = {
  // Field 1 was a single node. A new number keeps older versions from reading a list as its last member.
  nodeIds: field(2, listOf(nodeId)),
};

/** Where a new node will run. */
const newLocation = {
  region: field(10, optional(text), { since: 3 }),
  zone: field(11, optional(text), { since: 3 }),
};

export const CHANGE_STATES = ['done', 'alreadySo', 'pending'] as const;

const planned = { plan: field(1, message(plan)), checks: field(2, list(checkFields)) };
/** The answer to a dry run. The real change would be refused if any check has failed. */
const dryRun = answer('planned', 20, planned);
/** Nothing was changed: at least one check has failed; all are listed. */
const refused = answer('refused', 21, planned);
export const changed = answer('changed', 22, {
  state: field(1, word(CHANGE_STATES)),
  /** The state that holds now, or what the change is waiting for. */
  sentence: field(2, text),
  /** The kind of the step in progress if the outcome is `pending`; empty otherwise. */
  phase: field(3, text),
  /** The config entry that was in force and committed at the time of the answer. */
  configIndex: field(4, logIndex),
  plan: field(5, message(plan)),
  /** The checks, including the warnings. */
  checks: field(6, list(checkFields)),
  /** Set while a node catches up. */
  progress: field(7, orNull(message(catchupReport))),
  /** Set for `add` and `replace`, until the new process has joined. */
  ticket: field(8, orNull(message(ticket))),
  /** The reason code of `sentence`. */
  reason: field(9, failureReason),
});

type Outcome = MessageOf<typeof dryRun | typeof refused | typeof changed>;
const outcomes: readonly MessageForm<Outcome>[] = [dryRun, refused, changed];

/**
 * Adds a learner, and answers with the ticket for its process. Until that process has joined, repeating the request
 * (even with an empty address) issues a new ticket and voids the old one.
 */
const add = defineRequest('add', 20, {
  needs: changes,
  fields: {
    nodeId: field(1, nodeId),
    raftAddress: field(2, text),
    ...newLocation,
    isStandby: field(12, optional(flag), { since: 3 }),
  },
  answer: outcomes,
  routeBy: 'namedGroup',
});
/** Promotes all named nodes in one joint change: three voters become five, and never four. */
const promote = defineRequest('promote', 21, {
  needs: changes,
  fields: aboutNodes,
  answer: outcomes,
  routeBy: 'namedGroup',
});
const remove = defineRequest('remove', 22, {
  needs: changes,
  fields: aboutNodes,
  answer: outcomes,
  routeBy: 'namedGroup',
});
/** Phases: `addLearner`, `join`, `catchUp`, `joint`, `leaveJoint`, then done. */
const replace = defineRequest('replace', 23, {
  needs: changes,
  fields: {
    oldNodeId: field(1, nodeId),
    newNodeId: field(2, nodeId),
    /** Empty: the new node was added before. */
    raftAddress: field(3, text),
    ...newLocation,
  },
  answer: outcomes,
  routeBy: 'namedGroup',
});
/** In one joint change, the standbys of the region become voters, and the voters of other regions standbys. */
const switchOver = defineRequest('switchOver', 1085, {
  needs: changes,
  since: 3,
  fields: { region: field(1, text) },
  answer: outcomes,
  routeBy: 'namedGroup',
});
/** null: the leader chooses the best target. */
const transfer = defineRequest('transfer', 24, {
  needs: changes,
  fields: { to: field(1, orNull(nodeId)) },
  answer: outcomes,
  routeBy: 'namedGroup',
});
/** Until `undrain`, the node hands over any leadership that it has or wins. */
const drain = defineRequest('drain', 25, {
  needs: changes,
  fields: aboutNode,
  answer: outcomes,
  routeBy: 'namedGroup',
});
const undrain = defineRequest('undrain', 26, {
  needs: changes,
  fields: aboutNode,
  answer: outcomes,
  routeBy: 'namedGroup',
});
/** Done when the snapshot is durable. With `stale`, the asked node takes it without a leader. */
const snapshot = defineRequest('snapshot', 27, {
  needs: changes,
  fields: aboutNode,
  answer: outcomes,
  routeBy: 'namedGroup',
});
/** The change is done as soon as the scrub has begun. */
const scrub = defineRequest('scrub', 28, {
  needs: changes,
  fields: aboutNode,
  answer: outcomes,
  routeBy: 'namedGroup',
});
const finalizeFeatures = defineRequest('finalizeFeatures', 29, {
  needs: changes,
  fields: { level: field(1, u32) },
  answer: outcomes,
  routeBy: 'namedGroup',
});
/** Abandons the operation that holds the operator lock; with `steal`, even another operator's. */
const unlock = defineRequest('unlock', 30, {
  needs: changes,
  fields: {},
  answer: outcomes,
  routeBy: 'namedGroup',
});
/** This request only returns its plan. Without `dryRun` it is refused. */
const rollingRestart = defineRequest('rollingRestart', 31, {
  needs: changes,
  fields: {},
  answer: outcomes,
  routeBy: 'namedGroup',
});
/** Ends the pause of a restored group. */
const resume = defineRequest('resume', 39, {
  needs: 'operator',
  since: 3,
  fields: {
    keepsMessages: field(1, flag),
    /** Pull consumers that the restored log does not know are no longer sent back. */
    acceptsSkips: field(2, optional(flag), { since: 4 }),
  },
  answer: outcomes,
  routeBy: 'namedGroup',
});

/** Sets the minimum security that every node must have. Omitted fields keep their values. */
const requireSecurity = defineRequest('require', 32, {
  since: 3,
  needs: 'operator',
  fields: {
    accessMode: field(1, optional(word(REQUIRABLE.accessMode))),
    tlsMode: field(2, optional(word(REQUIRABLE.tlsMode))),
    tlsClientAuth: field(3, optional(word(REQUIRABLE.tlsClientAuth))),
    mayLower: field(4, flag),
  },
  answer: outcomes,
  routeBy: 'namedGroup',
});

const setSites = defineRequest('setSites', 1081, {
  since: LEVEL_OF.sites,
  needs: changes,
  fields: policyChange,
  answer: outcomes,
  routeBy: 'namedGroup',
});
/** Changes the recorded location of a member. Omitted fields keep their values. */
const locate = defineRequest('locate', 1082, {
  since: LEVEL_OF.sites,
  needs: changes,
  fields: { ...location, nodeId: field(3, nodeId) },
  answer: outcomes,
  routeBy: 'namedGroup',
});
/** Suspends the rule of two sites. Any leader accepts this request, even one that can commit nothing else. */
const lift = defineRequest('lift', 1083, {
  since: LEVEL_OF.sites,
  needs: changes,
  fields: {},
  answer: outcomes,
  routeBy: 'namedGroup',
});

export const CHANGES = [
  add,
  promote,
  remove,
  replace,
  switchOver,
  transfer,
  drain,
  undrain,
  snapshot,
  scrub,
  finalizeFeatures,
  unlock,
  rollingRestart,
  requireSecurity,
  setSites,
  locate,
  lift,
  resume,
] as const;
