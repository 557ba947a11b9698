/** The calls and telemetry streams of a RocketMQ 5 client. Requests go through their protobuf bytes to the production handlers. */
import { EventEmitter } from 'node:events';
import type { NodeId } from '../../../src/base/units.ts';
import type { TelemetryReply } from '../../../src/broker/front/grpc/telemetry.ts';
import type { DirectMethod } from '../../../src/io/grpc-direct-call.ts';
import type { Status } from '../../../src/protocol/grpc-v2/types.ts';
import { serviceDefinition } from '../../../src/protocol/schema.ts';
import type { BrokerNode } from '../world/broker-node.ts';
import { NODE_IDS } from '../world/replica-view.ts';
import type { Program } from './program.ts';

const METHODS = serviceDefinition('apache.rocketmq.v2.MessagingService');
export const OK = 20_000;
export const CALL_MS = 3_000;
const HEARTBEAT_MS = 10_000;

type Method = keyof BrokerNode['grpc'];
type Connection = NonNullable<ReturnType<Program['connect']>>;

export const resource = (name: string) => ({ resourceNamespace: '', name });

export class GrpcWire {
  readonly program: Program;
  onCommand: (command: TelemetryReply) => void = () => {};
  readonly #settings: object;
  readonly #connections = new Map<NodeId, Connection>();
  #turn = 0;

  constructor(program: Program, settings: object) {
    this.program = program;
    this.#settings = { ...settings, requestTimeout: { seconds: 3 }, userAgent: { language: 1 } };
    program.every(HEARTBEAT_MS, () =>
      Promise.all(NODE_IDS.map((nodeId) => this.stream('heartbeat', {}, CALL_MS, nodeId))),
    );
  }

  /** @returns null: no answer */
  async call<Response>(method: Method, request: object) {
    const answers = await this.stream<Response & { readonly status: Status }>(method, request);
    return answers?.[0] ?? null;
  }

  /** Each call goes to the next node. */
  stream<Element>(
    method: Method,
    request: object,
    timeoutMs = CALL_MS,
    nodeId = NODE_IDS[this.#turn++ % NODE_IDS.length]!,
  ): Promise<readonly Element[] | null> {
    const { program } = this;
    const connection = this.#connectionTo(nodeId);
    if (connection === null) return program.sleep(1).then(() => null);
    const { link, node } = connection;
    const codec = METHODS[method]!;
    const untilMs = program.nowMs + timeoutMs;
    return new Promise((resolve) => {
      const elements: Buffer[] = [];
      const end = (isWhole: boolean): void => {
        forget();
        timer.cancel();
        if (!isWhole && link.isCut) cancel(call);
        else if (!isWhole) link.toServer(() => cancel(call));
        if (!program.isAlive) return;
        resolve(
          isWhole ? elements.map((bytes) => codec.responseDeserialize(bytes) as Element) : null,
        );
      };
      const forget = link.onCut(() => end(false));
      const timer = program.after(timeoutMs, () => end(false));
      const call = Object.assign(this.#newCall(), {
        request: codec.requestDeserialize(codec.requestSerialize(request)),
        getDeadline: () => node.clock.wallMs() + untilMs - program.nowMs,
        write: (element: object) => elements.push(codec.responseSerialize(element)) > 0,
        end: () => link.toClient(() => end(true)),
      });
      const serve = node.grpc[method] as DirectMethod['serve'];
      link.toServer(() =>
        serve(call, (_, response) => {
          call.write(response);
          call.end();
        }),
      );
    });
  }

  #newCall() {
    const { clientId, host } = this.program;
    return Object.assign(new EventEmitter(), {
      cancelled: false,
      metadata: { get: (name: string) => (name === 'x-mq-client-id' ? [clientId] : []) },
      getPeer: () => `${host}:5000`,
    });
  }

  #connectionTo(nodeId: NodeId): Connection | null {
    const known = this.#connections.get(nodeId);
    if (known?.link.isCut === false) return known;
    const connection = this.program.connect(nodeId);
    if (connection === null) return null;
    this.#connections.set(nodeId, connection);
    this.#openTelemetry(connection);
    return connection;
  }

  #openTelemetry({ link, node }: Connection): void {
    const codec = METHODS['telemetry']!;
    const nothing = (): void => {};
    const call = Object.assign(this.#newCall(), {
      sendMetadata: nothing,
      pause: nothing,
      resume: nothing,
      end: nothing,
      getHost: () => `${node.nodeId}:8081`,
      write: (reply: object) => {
        const bytes = codec.responseSerialize(reply);
        link.toClient(() => this.onCommand(codec.responseDeserialize(bytes) as TelemetryReply));
        return true;
      },
    });
    link.toServer(() => {
      // It has the members of a gRPC stream that the handler uses.
      node.grpc.telemetry(call as never);
      call.emit(
        'data',
        codec.requestDeserialize(codec.requestSerialize({ settings: this.#settings })),
      );
    });
    link.onCut(() => cancel(call));
  }
}

function cancel(call: EventEmitter & { cancelled: boolean }): void {
  call.cancelled = true;
  call.emit('cancelled');
}
