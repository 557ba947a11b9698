/** A gRPC client that writes many calls at once, so that the broker's batches do not depend on timing. */
import { equal } from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type TLSSocket } from 'node:tls';
import { serviceDefinition } from '../../../src/protocol/schema.ts';
import { signedHeaders } from '../../../src/protocol/security/signature.ts';
import { SETTING } from '../../../src/rpc/http2/frames.ts';
import { PREFIX_BYTES } from '../../../src/rpc/http2/inbox.ts';
import * as wire from '../../http2/wire.ts';
import type { SenderOptions } from '../helpers/secured-sender.ts';

const METHODS = serviceDefinition('apache.rocketmq.v2.MessagingService');
const WINDOW_BYTES = 2 ** 30;

export class BurstClient {
  readonly #socket: TLSSocket;
  readonly #heard = new wire.Heard();
  readonly #fields: wire.Fields;
  #lastId = -1;

  constructor(address: string, { credentials, tls }: SenderOptions) {
    const [host, port] = address.split(':');
    const signed = credentials === null ? {} : signedHeaders(credentials, 0);
    this.#fields = Object.entries({ 'x-mq-client-id': 'burst', ...signed });
    this.#socket = connect(Number(port), host, { ...tls, ALPNProtocols: ['h2'] }).setNoDelay();
    this.#socket.on('data', (chunk: Buffer) => this.#heard.add(chunk));
    const wide = wire.settings([SETTING.initialWindowSize, WINDOW_BYTES]);
    this.#socket.write(Buffer.concat([wire.GREETING, wide, wire.widen(0, WINDOW_BYTES)]));
  }

  /** @returns the messages of all answers */
  async call<Response>(method: string, requests: readonly object[]): Promise<readonly Response[]> {
    const { path, requestSerialize, responseDeserialize } = METHODS[method]!;
    const ids = requests.map((_, at) => this.#lastId + 2 * (at + 1));
    this.#lastId += 2 * ids.length;
    const calls = ids.map((id, at) =>
      wire.call(id, path, requestSerialize(requests[at]!), this.#fields),
    );
    // The answer to a ping keeps the connection alive on a slow machine.
    this.#socket.write(Buffer.concat([wire.PONG, ...calls]));
    const responses: Response[] = [];
    for (const id of ids) {
      while (!this.#heard.stream(id).isEnded) await once(this.#socket, 'data');
      equal(this.#heard.status(id), '0');
      for (let rest = this.#heard.body(id); rest.length > 0;) {
        const end = PREFIX_BYTES + rest.readUInt32BE(1);
        responses.push(responseDeserialize(rest.subarray(PREFIX_BYTES, end)) as Response);
        rest = rest.subarray(end);
      }
    }
    return responses;
  }

  close(): void {
    this.#socket.destroy();
  }
}
