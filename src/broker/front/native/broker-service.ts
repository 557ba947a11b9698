/**
 * Broker.Call and Broker.Calls on the raft port, for forwarding nodes, the command line and the library. A cancelled call or a
 * broken connection aborts the work.
 */

import { setMaxListeners } from 'node:events';
import {
  type ServerUnaryCall,
  type ServiceDefinition,
  type sendUnaryData,
  status,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { assert } from '../../../base/assert.ts';
import { InFlightMap } from '../../../base/in-flight-map.ts';
import { CallPipe } from '../../../client/call-pipe.ts';
import { decodeCallFrame, type NumberedBytes } from '../../../protocol/call-frames.ts';
import { BROKER_CALLS } from '../../../protocol/requests/broker-requests.ts';
import { CodecError } from '../../../protocol/schema.ts';
import type { InboundStream } from '../../../rpc/framed/framed-acceptor.ts';
import {
  type BrokerCall,
  BrokerError,
  type BrokerReply,
  type BrokerResponse,
} from '../../common/broker-api.ts';
import { type AccessGate, openGate, type Principal } from '../access/access-gate.ts';
import { signedBy } from '../access/actor.ts';
import { purposeOf } from '../access/current-rules.ts';
import { isOperation } from '../access/enforcement.ts';
import {
  authorizedReply,
  endWithKey,
  principalOfCall,
  type SignedCall,
} from '../access/grpc-principal.ts';
import type { Lookup } from '../access/indirect-needs.ts';
import { type Within, whileAuthorized } from '../access/while-authorized.ts';
import { chargedTo } from '../quota-gate.ts';

export interface BrokerService {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
}

interface Answerer {
  answer(call: BrokerCall, signal: AbortSignal): Promise<BrokerReply>;
}

const UNREAD = new Uint8Array(0);

/** Returns the arguments of `server.addService(definition, implementation)`. */
export function brokerService(gateway: Answerer, gate: AccessGate = openGate()): BrokerService {
  return {
    definition: BROKER_CALLS.definition(),
    implementation: {
      call: (
        call: ServerUnaryCall<BrokerCall, BrokerReply>,
        callback: sendUnaryData<BrokerReply>,
      ) => {
        const controller = new AbortController();
        const abort = (): void => controller.abort();
        call.on('cancelled', abort);
        // The gateway turns what a caller can cause into replies; a rejection is a bug and stays
        // unhandled, which ends this program.
        void behind(gate, call, gateway)
          .answer(call.request, controller.signal)
          .then((reply) => {
            // grpc-js emits the event at the end of answered calls too, and an abort is expensive.
            call.off('cancelled', abort);
            callback(null, reply);
          });
      },
      calls: (stream: InboundStream) => {
        endWithKey(gate, principalOfCall(gate, stream), stream);
        answerStream(behind(gate, stream, gateway), stream);
      },
    },
  };
}

/** Nodes have already authorized the calls that they forward; other callers are authorized here. */
function behind(gate: AccessGate, call: SignedCall, gateway: Answerer): Answerer {
  let principal = principalOfCall(gate, call);
  const isTrusted = principal.kind === 'node' || gate.isAdminNetwork(principal.from);
  return {
    answer: (asked, signal) => {
      // The check is per call: the broker group's requirement can change while a stream is open.
      if (!gate.isOn && isTrusted) return gateway.answer(asked, signal);
      const { request } = asked;
      const form = BROKER_CALLS.formOf(request);
      if (!gate.isOn && !isOperation(form.needsOf(request))) return gateway.answer(asked, signal);
      const lookup: Lookup = (about) =>
        gateway.answer({ ...asked, request: about, hops: 0 }, signal).then(responseOf);
      const act = (caller: Principal) => {
        // A stream can be opened before this node has the user.
        if (principal.kind === 'nobody' && caller.kind === 'user')
          principal = principalOfCall(gate, call);
        if (request.kind === 'archiveReport' && request.archiver !== '' && caller.kind === 'user')
          gate.keyUses.noteArchiver(caller.keyId);
        const own = { ...asked, request: chargedTo(caller, signedBy(caller, request)) };
        const answer = ({ authorizedUsers, signal }: Within) =>
          gateway.answer(authorizedUsers === undefined ? own : { ...own, authorizedUsers }, signal);
        return gate.touching(caller, request, lookup, () =>
          whileAuthorized(gate, caller, request, { signal }, answer),
        );
      };
      const signed = { form, request, purpose: purposeOf(request) };
      return authorizedReply(gate, principal, signed, act, ({ code }) => code);
    },
  };
}

function responseOf(reply: BrokerReply): BrokerResponse {
  assert(reply.kind !== 'notLeader', 'a call that was not forwarded finds the leader');
  if (reply.kind === 'failure')
    throw new BrokerError(reply.code, reply.message, { reason: reply.reason });
  return reply.response;
}

function answerStream(gateway: Answerer, stream: InboundStream): void {
  const controller = new AbortController();
  const { signal } = controller;
  // All calls except polls share this signal: they end soon, so they are not cancelled one by one.
  setMaxListeners(0, signal);
  const polls = new InFlightMap<number, AbortController>();
  signal.addEventListener('abort', () => {
    for (const poll of polls.values()) poll.abort();
  });
  const pipe = new CallPipe((frame, onWritten) => void stream.write(frame, onWritten));
  const answer = async ({ number, bytes }: NumberedBytes): Promise<void> => {
    if (bytes.length === 0) return polls.get(number)?.abort();
    const call = decodeKnown(bytes);
    if (call === null) return pipe.push({ number, bytes: UNREAD });
    const isPoll = BROKER_CALLS.formOf(call.request).stream === 'polls';
    const own = isPoll ? new AbortController() : controller;
    if (own !== controller) polls.set(number, own);
    const reply = await gateway.answer(call, own.signal);
    polls.delete(number);
    if (!own.signal.aborted) pipe.push({ number, bytes: BROKER_CALLS.writeReply(reply).borrow() });
  };
  stream.on('cancelled', () => controller.abort());
  stream.on('end', () => stream.end());
  stream.on('data', (frame: Buffer) => {
    if (signal.aborted) return;
    try {
      // A rejection is a bug, as above.
      for (const part of decodeCallFrame(frame)) void answer(part);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      controller.abort();
      // This is how gRPC ends a stream with a status; destroying the stream would leave the caller waiting.
      stream.emit('error', { code: status.INVALID_ARGUMENT, details: error.message });
    }
  });
}

/** null: a request of a newer version that this one does not know. */
function decodeKnown(bytes: Uint8Array): BrokerCall | null {
  try {
    return BROKER_CALLS.decodeCall(bytes);
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    return null;
  }
}
