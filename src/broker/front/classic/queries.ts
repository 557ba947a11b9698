/** Message lookup by id, key or physical offset. */

import { RESPONSE_CODE as CODE } from '../../../protocol/remoting/codes.ts';
import { readExt } from '../../../protocol/remoting/ext-fields.ts';
import { QUERY_MESSAGE, VIEW_MESSAGE } from '../../../protocol/remoting/requests.ts';
import type { MessagePlace } from '../../../protocol/remoting/shown-offset.ts';
import { ask, type FindByKeyRequest } from '../../common/broker-api.ts';
import { OK, Refusal } from './answer.ts';
import { type Environment, type Handler, type Peer, within } from './environment.ts';
import { foundRecords } from './found-records.ts';
import { REMOTING_LIMITS as LIMITS } from './limits.ts';

const NO_LEADER = 'The broker group has no leader.';

export const queryMessage: Handler = async ({ fields }, peer, environment) => {
  const header = readExt(QUERY_MESSAGE, fields);
  const toMs = Math.min(Number(header.toMs || Number.MAX_SAFE_INTEGER), Number.MAX_SAFE_INTEGER);
  const request: FindByKeyRequest = {
    kind: 'findByKey',
    topic: header.topic,
    key: header.key,
    countMax: header.isId ? LIMITS.idQueryCountMax : Math.max(0, header.countMax),
    fromMs: Math.max(0, header.fromMs),
    toMs,
    client: peer.address.replace(/:\d+$/, ''),
    askedNode: environment.storeHost,
    allowsFollower: true,
  };
  const context = within(environment, peer, LIMITS.callMs);
  const {
    records,
    groupNumbers = [],
    isUnconfirmed,
  } = await ask(environment.gateway, request, context);
  if (records.length === 0) {
    if (isUnconfirmed === true) throw notFoundHere();
    const remark = `No message of topic "${header.topic}" has the key "${header.key}".`;
    throw new Refusal(CODE.queryNotFound, remark);
  }
  const fieldsOfIndex = { indexLastUpdateTimestamp: 0, indexLastUpdatePhyoffset: 0 };
  const remark = isUnconfirmed === true && {
    remark: `${NO_LEADER} Newer messages may be missing.`,
  };
  return {
    ...OK,
    ...remark,
    fields: fieldsOfIndex,
    body: await foundRecords(records, groupNumbers, peer, environment),
  };
};

export const viewMessageById: Handler = async ({ fields }, peer, environment) => {
  const { place } = readExt(VIEW_MESSAGE, fields);
  return { ...OK, body: await recordAt({ ...place, withWaiting: true }, peer, environment) };
};

/** @throws Refusal if no message starts there */
export async function recordAt(
  place: MessagePlace & { readonly withWaiting?: boolean },
  peer: Peer,
  environment: Environment,
): Promise<Uint8Array> {
  const context = within(environment, peer, LIMITS.callMs);
  const request = { kind: 'findByPlace', ...place, allowsFollower: true } as const;
  const { records, isUnconfirmed, groupNumber } = await ask(environment.gateway, request, context);
  if (records.length > 0)
    return foundRecords(records, [groupNumber ?? place.groupNumber ?? 0], peer, environment);
  if (isUnconfirmed === true) throw notFoundHere();
  throw new Refusal(CODE.systemError, `No message is at ${place.physicalOffset} in the log.`);
}

function notFoundHere(): Refusal {
  const remark = `${NO_LEADER} This node does not have the message, but another one may.`;
  return new Refusal(CODE.serviceNotAvailable, remark);
}
