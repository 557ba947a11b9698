/** Handles outlive the shape of the cluster: they are bare while it has one broker group, and name their issuer otherwise. */
import { isNumberedHandle, nameHandle } from '../../protocol/message/named-handle.ts';
import { BROKER_CALLS } from '../../protocol/requests/broker-requests.ts';
import { BrokerError, type BrokerRequest, type BrokerResponse } from '../common/broker-api.ts';
import { issuerOfReceipt } from '../common/receipt-handle.ts';

/** Bare handles contain no dot. */
const isNamed = (handle: string): boolean => handle.includes('.');

/** The last remaining broker group still has to remove its name from a named handle. */
export function hasNamedHandle(request: BrokerRequest): boolean {
  return handlesOf(request).some(isNamed);
}

/** The broker groups that the request's handles name, whether they exist or not. */
export function namedIssuersOf(request: BrokerRequest): readonly string[] {
  const named = handlesOf(request).filter((each) => isNamed(each) && !isNumberedHandle(each));
  return named.map((handle) => handle.slice(handle.lastIndexOf('.') + 1));
}

function handlesOf(request: BrokerRequest): readonly string[] {
  if (request.kind === 'ack' || request.kind === 'renew') return request.handles;
  const { handleField } = BROKER_CALLS.formOf(request).routing;
  return handleField === undefined ? [] : [String(Reflect.get(request, handleField))];
}

/** Receipt handles with equal results go to the same broker group. */
export function issuerKeyOf(handle: string, others: readonly string[]): string {
  if (isNamed(handle)) return handle.slice(handle.indexOf('.'));
  return others.length === 0 ? '' : (issuerOfReceipt(handle, others) ?? '');
}

/**
 * Adds the issuer's name to receipt handles from the time when the issuer was the only broker group. Another group would
 * find no such delivery, and report the message as acknowledged.
 */
export function withIssuers(request: BrokerRequest, others: readonly string[]): BrokerRequest {
  const named = (handle: string): string => {
    const issuer = isNamed(handle) ? undefined : issuerOfReceipt(handle, others);
    return issuer === undefined ? handle : nameHandle(handle, issuer);
  };
  if (request.kind === 'ack' || request.kind === 'renew')
    return { ...request, handles: request.handles.map(named) };
  if (request.kind !== 'changeInvisible' && request.kind !== 'deadLetter') return request;
  return { ...request, handle: named(request.handle) };
}

/**
 * A bare handle of a held message that this node's broker group does not know may be from the time when the founder of
 * the cluster was alone.
 *
 * @param founder null: unknown
 */
export function orAtFounder(
  request: BrokerRequest,
  founder: () => string | null,
  route: (request: BrokerRequest) => Promise<BrokerResponse>,
): Promise<BrokerResponse> {
  if (request.kind !== 'recall' && request.kind !== 'transactionEnd') return route(request);
  return route(request).catch((error: unknown) => {
    const isUnknown =
      error instanceof BrokerError &&
      (error.code === 'invalidHandle' || error.code === 'invalidTransaction');
    const issuer = isUnknown && !hasNamedHandle(request) ? founder() : null;
    if (issuer === null) throw error;
    const named =
      request.kind === 'recall'
        ? { ...request, handle: nameHandle(request.handle, issuer) }
        : { ...request, transactionId: nameHandle(request.transactionId, issuer) };
    return route(named).catch((second: unknown) => {
      // If the founder is silent, the outcome is unknown.
      throw second instanceof BrokerError && second.code === 'timeout' ? second : error;
    });
  });
}
