/**
 * Pulls of a broadcasting member, which keeps its offsets in a file.
 *
 * It starts at the end of any queue that is not in its file, and asks for the end without naming itself. Its file may also
 * have an offset of a deleted topic. So its first pull is redirected to the first message that it is owed.
 */
import { QueueOffset } from '../../../../base/units.ts';
import {
  type AnswerTo,
  ask,
  type CallContext,
  type PullRequest,
} from '../../../common/broker-api.ts';
import { confirmedStart, owedOffset } from '../../latest-start-offset.ts';
import type { Environment, Peer } from '../environment.ts';

type Pulled = AnswerTo<PullRequest>;

export async function pullAsBroadcaster(
  request: PullRequest,
  peer: Peer,
  { gateway, members: { starts } }: Environment,
  context: CallContext,
): Promise<Pulled> {
  const { broadcaster, brokerName, group, queueId, queueOffset, topic, topicNumber } = request;
  const isTold = starts.takeTold(peer, request, queueOffset);
  const movedTo = starts.movedTo(peer, request);
  const wasMoved = movedTo !== null;
  const mayBeFromFile = queueOffset > 0 && !isTold && (topicNumber === undefined || wasMoved);
  const needsCheck = mayBeFromFile || !starts.isChecked(peer, request);
  const question = {
    kind: 'offsetGet',
    broadcaster,
    brokerName,
    group,
    topic,
    queueId,
    ...(mayBeFromFile && { fileOffset: queueOffset }),
  } as const;
  // A client that still processes old messages would mistake their completion for that of the new messages at the same
  // offsets. `moved` makes it drop them. An older Java client then restarts at its old offset, and follows only
  // `passed`.
  const sentBack = async (pulled: Pulled, hasBegun = false): Promise<Pulled> => {
    if (isTold || wasMoved || hasBegun) {
      if (!isTold) await ask(gateway, { ...question, isFileStale: true }, context);
      starts.tell(peer, request, pulled.nextOffset);
      return { ...pulled, outcome: 'passed' };
    }
    starts.noteMoved(peer, request, pulled.nextOffset);
    return { ...pulled, outcome: 'moved' };
  };
  // An older Java client has dropped the queue from its file since the move, and has asked for the end.
  if (isTold && wasMoved && queueOffset > movedTo) return sentBack(passedTo(movedTo, request));
  const known = needsCheck ? await ask(gateway, question, context) : null;
  const owedFromMs =
    known !== null && queueOffset > 0
      ? (await confirmedStart(gateway, question, known, context)).owedFromMs
      : known?.owedFromMs;
  const owed =
    owedFromMs === undefined ? null : await owedOffset(gateway, request, owedFromMs, context);
  if (owed !== null && queueOffset > owed) {
    // A member that has begun is sent back only because of its stale file. It holds no old messages, and `moved` could
    // make it lose its offset.
    const { fileOffset, ...plain } = question;
    const hasBegun =
      fileOffset !== undefined && (await ask(gateway, plain, context)).owedFromMs === undefined;
    return sentBack(passedTo(owed, request), hasBegun);
  }
  const pulled = await ask(
    gateway,
    {
      ...request,
      checkedTopicNumber: known?.topicNumber,
      hasShownFile: starts.wasEverMoved(peer, request),
      ...(owed !== null && { isFirst: true }),
    },
    context,
  );
  if (pulled.outcome === 'moved') starts.noteMoved(peer, request, pulled.nextOffset);
  if (pulled.topicNumber === undefined) return pulled;
  starts.pulled(peer, request, pulled.topicNumber, needsCheck);
  const isOfFormerTopic = (topicNumber ?? pulled.topicNumber) !== pulled.topicNumber;
  if (isOfFormerTopic && pulled.nextOffset < queueOffset) return sentBack(pulled);
  if (pulled.outcome !== 'moved') starts.noteServed(peer, request);
  return pulled;
}

function passedTo(offset: number, { queueOffset }: PullRequest): Pulled {
  const range = { queueMin: QueueOffset(0), queueEnd: queueOffset, records: new Uint8Array(0) };
  return { kind: 'pulled', outcome: 'passed', nextOffset: QueueOffset(offset), ...range };
}
