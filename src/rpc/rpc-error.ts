import type { status } from '@grpc/grpc-js';

/** A gRPC status other than OK. Handlers throw it to refuse a call, and failed calls reject with it. */
export class RpcError extends Error {
  override readonly name = 'RpcError';
  readonly code: status;

  constructor(code: status, details: string, options?: ErrorOptions) {
    super(details, options);
    this.code = code;
  }
}
