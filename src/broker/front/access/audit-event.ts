/** What the audit trail records about a request. */

import { AdminError } from '../../../protocol/admin/admin.ts';
import { verbatim, type Worded, withReason } from '../../../protocol/failures/reasons.ts';
import { ALL_TOPIC_SETTINGS } from '../../../protocol/topic-settings.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { recordedNameOf } from './actor.ts';
import type { Client } from './authenticator.ts';
import { ACCESS_LIMITS as LIMITS } from './limits.ts';
import type { AccessEvent } from './refusal-log.ts';

/** A request, identified by its `kind`. */
export interface Named {
  readonly kind: string;
}

export type Outcome = Worded | 'done' | 'allowed' | 'failed';

const SETTING_CHANGES = ['settingPut', 'POST /api/settingSet'];

const TOLD = [
  'topic',
  'group',
  'user',
  'subject',
  'nodeId',
  'nodeIds',
  'fingerprint',
  'to',
  'decision',
  'level',
  'resource',
  'pattern',
  'actions',
  'rules',
  'isDenied',
  'sources',
  'isSuper',
  'isEnabled',
  'permission',
  ...ALL_TOPIC_SETTINGS.map(({ name }) => name),
  'beforeOffset',
  'quotas',
  'isDryRun',
  'accessMode',
  'tlsMode',
  'tlsClientAuth',
  'mayLower',
  'validForMs',
  'dryRun',
  'change',
  'transactionId',
  'deadLetterTopic',
  'copyTo',
  'unusedForMs',
  'action',
  'brokerGroup',
  'queueIds',
  'allowsDuplicates',
  'acceptsSkips',
  'isPaused',
];

export function eventOf(
  principal: Client,
  kind: AccessEvent['kind'],
  request: Named,
  outcome: Outcome,
): AccessEvent {
  const said = typeof outcome === 'string' ? { message: outcome } : outcome;
  const about = Object.entries(request).flatMap(([name, value]: readonly [string, unknown]) => {
    if (name === 'secret' && value !== undefined) return 'secret=(changed)';
    // In other requests, `key` is a message key.
    const isSetting =
      SETTING_CHANGES.includes(request.kind) && (name === 'key' || name === 'value');
    const isTold = isSetting || TOLD.includes(name);
    if (!isTold || value === undefined || value === null || value === '') return [];
    return `${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`;
  });
  const user = principal.kind === 'user' ? recordedNameOf(principal) : '';
  return {
    kind,
    user,
    from: principal.from,
    request: request.kind.slice(0, LIMITS.auditTextLengthMax),
    about: about.join(' ').slice(0, LIMITS.auditTextLengthMax),
    sentence: said.message.slice(0, LIMITS.auditTextLengthMax),
    // The values of the reason would repeat the text that was cut off.
    ...(said.message.length <= LIMITS.auditTextLengthMax && withReason(said, 'reason')),
  };
}

export function failureOf(error: unknown): Outcome {
  if (error instanceof BrokerError || error instanceof AdminError) return error;
  return error instanceof Error ? verbatim(error.message) : 'failed';
}
