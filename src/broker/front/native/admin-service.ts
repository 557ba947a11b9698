/** Admin.Call on the raft port. A cancelled call ends the wait for its answer. */
import type {
  ServerUnaryCall,
  ServiceDefinition,
  sendUnaryData,
  UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { ADMIN_CALLS, type AdminCall, type AdminReply } from '../../../protocol/admin/admin.ts';
import { type AccessGate, openGate, type Principal } from '../access/access-gate.ts';
import { userOf } from '../access/actor.ts';
import { purposeOfAdmin } from '../access/current-rules.ts';
import { authorizedReply, principalOfCall } from '../access/grpc-principal.ts';

export interface AdminService {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
}

/** Returns the arguments of `server.addService(definition, implementation)`. */
export function adminService(
  admin: { answer(call: AdminCall, signal: AbortSignal): Promise<AdminReply> },
  gate: AccessGate = openGate(),
): AdminService {
  return {
    definition: ADMIN_CALLS.definition(),
    implementation: {
      call: (call: ServerUnaryCall<AdminCall, AdminReply>, callback: sendUnaryData<AdminReply>) => {
        const controller = new AbortController();
        call.on('cancelled', () => controller.abort());
        // Errors that a caller can cause become replies; a rejection is a bug and ends the process.
        const act = (principal: Principal) =>
          admin.answer(signedBy(principal, call.request), controller.signal);
        const { request } = call.request;
        const form = ADMIN_CALLS.formOf(request);
        void authorizedReply(
          gate,
          principalOfCall(gate, call),
          { form, request, purpose: purposeOfAdmin(request) },
          act,
          ({ code }) => (code === 'timeout' ? 'busy' : 'forbidden'),
        ).then((reply) => callback(null, reply));
      },
    },
  };
}

/** Only a node may say who its caller was. */
function signedBy(principal: Principal, call: AdminCall): AdminCall {
  if (principal.kind === 'node') return call;
  return { ...call, options: { ...call.options, user: userOf(principal) ?? undefined } };
}
