/** What nodes ask each other about the machines of their leaders. */
import { field, flag, list, nodeId, text, type ValueOf } from '../wire/record-fields.ts';
import { listOf } from './call-fields.ts';
import { answer, defineRequest } from './define-request.ts';

const standing = {
  /** The host in the leader's raft address. */
  machine: field(1, text),
  /** A transfer of leadership is under way, or has just ended. */
  isMoving: field(2, flag),
  /** The voters on other machines to which the leader may hand over now. */
  successors: field(3, list({ nodeId: field(1, nodeId), machine: field(2, text) })),
  drainedMachines: field(4, listOf(text)),
};

/** Where the leader of the asked broker group runs, and where it could go. */
export const leaderStanding = defineRequest('leaderStanding', 1061, {
  needs: 'operator',
  since: 3,
  fields: {},
  answer: answer('leaderStanding', 1061, standing),
  routeBy: 'askedGroup',
});

export type LeaderStanding = ValueOf<typeof standing>;
