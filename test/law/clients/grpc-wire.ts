/** The calls and telemetry streams of a RocketMQ 5 client. Requests go through their protobuf bytes to the production handlers. */

import type { NodeId } from '../../../src/base/units.ts';
import { callKeyOf } from '../../../src/broker/front/grpc/clients/held-deliveries.ts';
import type { TelemetryReply } from '../../../src/broker/front/grpc/telemetry.ts';
import { PERMISSION } from '../../../src/protocol/grpc-v2/enums.ts';
import type { MessageQueue, Status } from '../../../src/protocol/grpc-v2/types.ts';
import { serviceDefinition } from '../../../src/protocol/schema.ts';
import { signedHeaders } from '../../../src/protocol/security/signature.ts';
import { PREFIX_BYTES } from '../../../src/rpc/http2/inbox.ts';
import type { IncomingCall } from '../../../src/rpc/http2/service.ts';
import type { Server } from '../world/cluster.ts';
import { nodeAt } from '../world/names.ts';
import type { Program } from './program.ts';

const METHODS = serviceDefinition('apache.rocketmq.v2.MessagingService');
export const OK = 20_000;
const HEARTBEAT_MS = 10_000;
const REOPEN_MS = 3_000;

type Method = keyof Server['grpc'];
type Connection = NonNullable<ReturnType<Program['connect']>>;

export const resource = (name: string) => ({ resourceNamespace: '', name });

export class GrpcWire {
  readonly program: Program;
  onCommand: (command: TelemetryReply, from: NodeId) => void = () => {};
  readonly #settings: object;
  readonly #metadata: { get(name: string): readonly string[] };
  readonly #connections = new Map<NodeId, Connection>();
  readonly #routes = new Map<string, readonly MessageQueue[]>();
  /** When a node that had refused the settings accepted them; infinite until then. */
  readonly #refusedUntilMs = new Map<NodeId, number>();
  #turn = 0;
  #callCount = 0;

  constructor(program: Program, settings: object, topics: readonly string[]) {
    this.program = program;
    const { clientId, credentials } = program;
    const headers: Readonly<Record<string, string>> = {
      'x-mq-client-id': clientId,
      'x-mq-client-version': '5.1.0',
      ...(credentials && signedHeaders(credentials, 0)),
    };
    this.#metadata = { get: (name) => [headers[name] ?? []].flat() };
    const { callMs } = program.world.grpc;
    const requestTimeout = { seconds: callMs / 1_000 };
    this.#settings = { ...settings, requestTimeout, userAgent: { language: 1 } };
    const beat = 'clientType' in settings ? { clientType: settings.clientType } : {};
    program.every(HEARTBEAT_MS, () => {
      const nodeIds = nodesOf([...this.#routes.values()].flat());
      return Promise.all(nodeIds.map((nodeId) => this.stream('heartbeat', beat, callMs, nodeId)));
    });
    for (const topic of topics) program.world.spawn(() => this.#keepRoute(topic));
  }

  /** Empty: no route yet. */
  route(topic: string, use: 'read' | 'write'): readonly MessageQueue[] {
    const permissions: readonly number[] = [PERMISSION[use], PERMISSION.readWrite];
    return (this.#routes.get(topic) ?? []).filter((each) => permissions.includes(each.permission));
  }

  /** Each call goes to the next node of the route, and without one to the access point. */
  next(topic: string, use: 'read' | 'write'): NodeId {
    const nodeIds = nodesOf(this.route(topic, use));
    return this.among(nodeIds.length > 0 ? nodeIds : this.#accessPoint);
  }

  among(nodeIds: readonly NodeId[]): NodeId {
    return nodeIds[this.#turn++ % nodeIds.length]!;
  }

  /** Whether the node has been without the client's settings since then, because it had refused them. */
  hasRefusedSettings(nodeId: NodeId, sinceMs: number): boolean {
    return (this.#refusedUntilMs.get(nodeId) ?? -Infinity) >= sinceMs;
  }

  get #accessPoint(): readonly NodeId[] {
    return this.program.world.network.accessPointOf(this.program.host);
  }

  async #keepRoute(topic: string): Promise<void> {
    const { program } = this;
    await program.sleep(1);
    for (;;) {
      const answer = await this.ask<{ messageQueues: MessageQueue[] }>('queryRoute', topic);
      const known = nodesOf([...this.#routes.values()].flat());
      if (answer !== null) this.#routes.set(topic, answer.messageQueues);
      // The client sends its settings to each new node of a route.
      for (const nodeId of nodesOf(answer?.messageQueues ?? []))
        if (!known.includes(nodeId)) this.#connectionTo(nodeId);
      await program.sleep(program.world.grpc[this.#routes.has(topic) ? 'routeMs' : 'pauseMs']);
    }
  }

  /** Asks the access point. @returns null: no OK */
  async ask<Response>(method: 'queryRoute' | 'queryAssignment', topic: string, more: object = {}) {
    const request = { topic: resource(topic), ...more };
    const answer = await this.call<Response>(method, request, this.among(this.#accessPoint));
    return answer?.status.code === OK ? answer : null;
  }

  /** @returns null: no answer */
  async call<Response>(method: Method, request: object, nodeId: NodeId) {
    type Answer = Response & { readonly status: Status };
    return (
      (await this.stream<Answer>(method, request, this.program.world.grpc.callMs, nodeId))?.[0] ??
      null
    );
  }

  stream<Element>(
    method: Method,
    request: object,
    timeoutMs: number,
    nodeId: NodeId,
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
        else if (!isWhole) link.toServer(reset);
        if (!program.isAlive) return;
        resolve(
          isWhole ? elements.map((bytes) => codec.responseDeserialize(bytes) as Element) : null,
        );
      };
      let hasEnded = false;
      const reset = () =>
        hasEnded ? node.port.held.onUnread(callKeyOf(call.getPeer(), call.id)) : cancel(call);
      const forget = link.onCut(() => end(false));
      const timer = program.after(timeoutMs, () => end(false));
      const call = Object.assign(this.#newCall(), {
        request: codec.requestDeserialize(codec.requestSerialize(request)),
        getDeadline: () => node.clock.monotonicMs() + untilMs - program.nowMs,
        write: (element: object) =>
          call.cancelled || elements.push(Buffer.from(codec.responseSerializeShared(element, 0))),
        writeFramed: (shared: Uint8Array) => {
          for (let rest = Buffer.from(shared); rest.length > 0 && !call.cancelled;) {
            const end = PREFIX_BYTES + rest.readUInt32BE(1);
            elements.push(rest.subarray(PREFIX_BYTES, end));
            rest = rest.subarray(end);
          }
        },
        end: () => {
          call.onCancel = null;
          hasEnded = true;
          link.toClient(() => end(true), program.hold('answer', method));
        },
      });
      // It has the members of a call that the handler uses.
      link.toServer(() => node.grpc[method](call as never), program.hold('request', method));
    });
  }

  get #peer(): string {
    return `${this.program.host}:5000`;
  }

  #newCall(): CallState {
    const [id, getPeer] = [++this.#callCount, () => this.#peer];
    return { id, cancelled: false, onCancel: null, metadata: this.#metadata, getPeer };
  }

  #connectionTo(nodeId: NodeId): Connection | null {
    const known = this.#connections.get(nodeId);
    if (known?.link.isCut === false) return known;
    const connection = this.program.connect(nodeId);
    if (connection === null) return null;
    this.#connections.set(nodeId, connection);
    const onClosed = connection.node.port.connections.add(this.#peer);
    connection.link.onCut(() => onClosed('broken'));
    this.#openTelemetry(connection);
    return connection;
  }

  #openTelemetry({ link, node }: Connection): void {
    const codec = METHODS['telemetry']!;
    const commands = [
      codec.requestDeserialize(codec.requestSerialize({ settings: this.#settings })),
    ];
    const reopen = () => link.isCut || this.#openTelemetry({ link, node });
    const call = Object.assign(this.#newCall(), {
      metadata: {
        get: (name: string) =>
          name === ':authority' ? [`${node.nodeId}:8081`] : this.#metadata.get(name),
      },
      read: (take: (command: object) => void) => commands.splice(0).forEach(take),
      end: () => {},
      write: (reply: TelemetryReply) => {
        // A refusal ends the stream, and clients open another.
        if (reply.status.code !== OK) this.program.after(REOPEN_MS, reopen);
        if (reply.status.code !== OK) this.#refusedUntilMs.set(node.nodeId, Infinity);
        else if (this.hasRefusedSettings(node.nodeId, Infinity))
          this.#refusedUntilMs.set(node.nodeId, this.program.nowMs);
        const bytes = codec.responseSerialize(reply);
        link.toClient(() =>
          this.onCommand(codec.responseDeserialize(bytes) as TelemetryReply, node.nodeId),
        );
      },
    });
    link.toServer(() => node.grpc.telemetry(call as never));
    link.onCut(() => cancel(call));
  }
}

type CallState = IncomingCall & { id: number; cancelled: boolean; onCancel: (() => void) | null };

function cancel(call: CallState): void {
  call.cancelled = true;
  call.onCancel?.();
}

export function nodesOf(queues: readonly MessageQueue[]): readonly NodeId[] {
  const hosts = queues.map(({ broker }) => broker?.endpoints?.addresses[0]?.host ?? '');
  return [...new Set(hosts)].map(nodeAt);
}
