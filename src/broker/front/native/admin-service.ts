/** Admin.Call on the port for peers and administration. A caller that hangs up ends the waiting for it. */
import type {
  ServerUnaryCall,
  ServiceDefinition,
  sendUnaryData,
  UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { ADMIN_CALLS, type AdminCall, type AdminReply } from '../../../protocol/admin/admin.ts';
import { type AccessGate, openGate } from '../access/access-gate.ts';
import { askerOfCall, judgedReply } from '../access/grpc-asker.ts';

export interface AdminService {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
}

/** For `server.addService(definition, implementation)`. */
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
        // What a caller can cause is a reply; a rejection is a bug, stays unhandled, and ends this program.
        const act = () => admin.answer(call.request, controller.signal);
        const { request } = call.request;
        const form = ADMIN_CALLS.formOf(request);
        void judgedReply(
          gate,
          askerOfCall(gate, call),
          { form, request },
          act,
          () => 'forbidden',
        ).then((reply) => callback(null, reply));
      },
    },
  };
}
