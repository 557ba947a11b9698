/** One message and its state in each consumer group, as text and as JSON. */
import type { Located } from '../../client/every-group.ts';
import type { FoundMessage, MessageInGroup } from '../../protocol/broker-api.ts';
import { jsonLine } from '../output/json.ts';
import { type Paint, printable, timeText } from '../output/text.ts';
import { expandedBody } from './body.ts';
import { bodyFields, bodyText } from './message-output.ts';

type Fact = readonly [string, string];

export function foundMessageText(found: Located<FoundMessage>, paint: Paint): string {
  const { brokerGroup, groups, heldUntilMs, message } = found;
  const { keys, messageGroup, tag, userProperties } = message;
  const place = heldUntilMs === null ? `/${message.queueId}@${message.queueOffset}` : '';
  const facts: readonly Fact[] = [
    ['message', `${message.topic}${place}  id ${message.messageId}`],
    ...(brokerGroup === undefined ? [] : [['broker group', brokerGroup] as const]),
    ['sent', `${timeText(message.bornTimestampMs)} by ${message.bornHost}`],
    ['stored', timeText(message.storeTimestampMs)],
    ...(heldUntilMs === null ? [] : [['waits', waitText(heldUntilMs)] as const]),
    ...(tag === null ? [] : [['tag', tag] as const]),
    ...(keys.length === 0 ? [] : [['keys', keys.join(' ')] as const]),
    ...(messageGroup === undefined ? [] : [['in order', messageGroup] as const]),
    ...Object.entries(userProperties),
    ...(message.deadLetterOf === null
      ? []
      : [
          [
            'dead letter',
            `of ${message.deadLetterOf.topic}, id ${message.deadLetterOf.messageId}`,
          ] as const,
        ]),
    ...groups.map((each): Fact => [`group ${each.group}`, groupText(each)]),
    ...(groups.length === 0 && heldUntilMs === null
      ? [['groups', 'none has consumed from the topic'] as const]
      : []),
    ['body', bodyText(expandedBody(message))],
  ];
  const width = Math.max(...facts.map(([name]) => name.length));
  const lines = facts.map(
    ([name, fact]) => `  ${paint(printable(name).padEnd(width), 'dim')}  ${printable(fact)}\n`,
  );
  return lines.join('');
}

function waitText(heldUntilMs: number): string {
  return heldUntilMs === 0 ? 'for the decision of its producer' : `until ${timeText(heldUntilMs)}`;
}

export function groupText({ attempt, clientId, state, visibleAtMs }: MessageInGroup): string {
  switch (state) {
    case 'waiting':
      return 'not delivered yet';
    case 'inFlight':
      return `attempt ${attempt} by ${clientId || '?'}, redelivery at ${timeText(visibleAtMs)}`;
    case 'passed':
      return 'passed: acknowledged, skipped, filtered or a dead letter';
  }
}

export function foundMessageJson({
  brokerGroup,
  groups,
  heldUntilMs,
  message,
}: Located<FoundMessage>): string {
  return jsonLine({
    kind: 'foundMessage',
    topic: message.topic,
    brokerGroup,
    queueId: heldUntilMs === null ? message.queueId : null,
    queueOffset: heldUntilMs === null ? String(message.queueOffset) : null,
    messageId: message.messageId,
    keys: message.keys,
    tag: message.tag,
    properties: message.userProperties,
    messageGroup: message.messageGroup ?? null,
    bornAt: new Date(message.bornTimestampMs).toISOString(),
    bornHost: message.bornHost,
    storedAt: new Date(message.storeTimestampMs).toISOString(),
    waitsFor: heldUntilMs === null ? null : heldUntilMs === 0 ? 'producer' : 'time',
    waitsUntil: heldUntilMs ? new Date(heldUntilMs).toISOString() : null,
    deadLetterOf: message.deadLetterOf,
    groups: groups.map(({ attempt, clientId, group, state, visibleAtMs }) => ({
      group,
      state,
      ...(state === 'inFlight' && {
        attempt,
        clientId,
        visibleAt: new Date(visibleAtMs).toISOString(),
      }),
    })),
    ...bodyFields(expandedBody(message)),
  });
}
