/**
 * Handlers of the read-only admin requests and of joins. A change has no handler of its own: plan/ describes it, and
 * changes/change-runner.ts carries it out.
 */

import type { NodeId } from '../../../base/units.ts';
import type {
  AdminError,
  AdminForms,
  AdminQuestion,
  AdminRequest,
  AdminResponse,
  JoinRequest,
} from '../../../protocol/admin/admin.ts';
import { adminError } from '../../../protocol/failures/errors.ts';
import { LEVEL_OF } from '../../../protocol/level-of.ts';
import type { AnswerOf, RequestOf } from '../../../protocol/requests/define-request.ts';
import { locationOf } from '../../../protocol/requests/sites.ts';
import { stallOf } from '../../../replica/two-site-stall.ts';
import { freshAnswer } from '../core/leader/fresh-answer.ts';
import type { LeaderTime } from '../core/leader/leader-time.ts';
import { rewindsUnknown } from '../messaging/pull/reused-offsets.ts';
import type { AdminOptions } from './admin-ports.ts';
import type { JoinHandler } from './changes/join-handler.ts';
import { examine } from './doctor.ts';
import { isKnown } from './plan/desired-membership.ts';
import { retentionChecks } from './plan/retention-checks.ts';
import type { CatchupMeter } from './view/catchup-meter.ts';
import type { GroupObserver } from './view/group-observer.ts';
import type { GroupView } from './view/group-view.ts';
import { localHealth } from './view/local-health.ts';
import { transactionCounts } from './view/node-report.ts';
import { eventsReport, featuresReport, membersReport } from './view/reports.ts';

/** These are methods, not function properties: admin.ts dispatches by kind. */
export interface QuestionHandler<R extends AdminRequest, A extends AdminResponse> {
  /** Runs on the leader, or on any node if the request is declared so. */
  answer(request: R): Promise<A> | A;
  /** Answers a `stale` request from this node's own knowledge. Absent if only the leader can answer. */
  alone?(request: R): Promise<A> | A;
}

type Kind = AdminQuestion['kind'] | JoinRequest['kind'];
export type QuestionHandlers = {
  readonly [K in Kind]: QuestionHandler<RequestOf<AdminForms[K]>, AnswerOf<AdminForms[K]>>;
};

export interface QuestionParts {
  readonly observer: GroupObserver;
  readonly meter: CatchupMeter;
  readonly joins: JoinHandler;
  readonly time: LeaderTime;
}

export function questionHandlers(
  options: AdminOptions,
  { observer, meter, joins, time }: QuestionParts,
): QuestionHandlers {
  const { replica, facts, mixedSubscriptions } = options;
  const { nodeId: self } = replica.status();
  // A leader that waits for a second site may be unable to confirm a read, but must still report why it waits.
  const fresh = async <A>(answer: () => A): Promise<A> =>
    stallOf(replica.status()) === null ? freshAnswer(replica, answer, () => true) : answer();
  const features = async () =>
    ({ kind: 'features', report: featuresReport(replica, await observer.answers()) }) as const;
  return {
    health: { answer: () => ({ kind: 'health', health: localHealth(options) }) },
    members: {
      answer: async () => {
        const reported = await observer.locations();
        return fresh(() => ({ kind: 'members', report: membersReport(replica, reported) }));
      },
      // A stale answer does not survey the other members.
      alone: () => {
        const reported = new Map([[self, locationOf(facts())]]);
        return { kind: 'members', report: membersReport(replica, reported) };
      },
    },
    events: {
      answer: (request) =>
        fresh(() => ({ kind: 'events', report: eventsReport(replica, request) })),
      alone: (request) => ({ kind: 'events', report: eventsReport(replica, request) }),
    },
    check: {
      answer: async () => {
        const [answers, outlook] = await Promise.all([observer.answers(), options.outlook?.()]);
        const view = observer.viewWith(answers);
        const { parkedCount } = transactionCounts(replica);
        const own = { nodeId: self, nowMs: time.nowMs(), wallAheadMs: time.wallAheadMs() };
        const isRoomShort = (options.diskRoom()?.level ?? 'ok') !== 'ok';
        const knowsNewChecks = replica.state.featureLevel >= LEVEL_OF.deliveryRanges;
        const report = examine(view, answers, own, {
          mixed: mixedSubscriptions(),
          parkedCount,
          stall: stallOf(replica.status()),
          catalogue: options.catalogueHealth?.(),
          standbys: options.standbyReport?.(),
          archive: options.archiveLag?.(),
          usages: options.capacityUsage(),
          sharedClientIds: options.sharedClientIds?.() ?? [],
          fullGroups: knowsNewChecks ? (options.fullGroups?.() ?? []) : [],
          rewindsUnknown: rewindsUnknown(replica.state),
          retention: outlook ? retentionChecks(outlook, own.nowMs, isRoomShort) : [],
        });
        return fresh(() => ({ kind: 'check', report }));
      },
    },
    catchup: {
      answer: ({ nodeId }) => {
        const view = observer.glance();
        if (!isKnown(view, nodeId)) throw stranger(nodeId, view);
        return { kind: 'catchup', report: meter.report(nodeId, view) };
      },
    },
    features: { answer: features, alone: features },
    join: { answer: async (request) => ({ kind: 'granted', grant: await joins.admit(request) }) },
  };
}

function stranger(nodeId: NodeId, { membership }: GroupView): AdminError {
  const names = membership.members.map((member) => member.nodeId).join(', ');
  return adminError('notAmongMembers', { nodeId, members: names });
}
