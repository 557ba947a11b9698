/** Handlers for requests that other nodes and tools send to the raft port, and that this node's front answers. */
import type { AskFront, FrontKind } from '../../../common/front-requests.ts';
import { decided, type Handlers } from './handlers.ts';

export function frontHandlers(askFront: AskFront): Handlers<Exclude<FrontKind, 'receiptHeard'>> {
  return {
    transactionProducers: decided((request) => askFront(request)),
    transactionCheck: decided((request) => askFront(request)),
    nodeConsumers: decided((request) => askFront(request)),
    liteLost: decided((request) => askFront(request)),
    reply: decided((request) => askFront(request)),
    auditSearch: decided((request) => askFront(request)),
    accessReport: decided((request) => askFront(request)),
    keyReport: decided((request) => askFront(request)),
    signInProvider: decided((request) => askFront(request)),
    signIn: decided((request) => askFront(request)),
  };
}
