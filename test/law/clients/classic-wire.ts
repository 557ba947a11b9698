/** The connections and routes of a classic client. Frames go as bytes into the production endpoint. */
import { Socket } from 'node:net';
import type { NodeId } from '../../../src/base/units.ts';
import { REQUEST_CODE as REQUEST } from '../../../src/protocol/remoting/codes.ts';
import { encodeFrames, type Frame, FrameReader } from '../../../src/protocol/remoting/frame.ts';
import type { Link } from '../world/link.ts';
import { NODE_IDS } from '../world/replica-view.ts';
import type { Program } from './program.ts';

export type Fields = Readonly<Record<string, string | number | boolean>>;

export interface Call {
  readonly body?: Uint8Array | object;
  /** Left out: the master. */
  readonly to?: NodeId;
  /** 0: one-way. */
  readonly timeoutMs?: number;
}

export const CALL_MS = 3_000;
/** Real clients take 30 s; with less, more happens in a run. */
const ROUTE_MS = 10_000;
const HEARTBEAT_MS = 30_000;

interface Connection {
  readonly link: Link;
  readonly socket: Socket;
  readonly open: Map<number, (answer: Frame | null) => void>;
}

export class ClassicWire {
  readonly program: Program;
  /** What the heartbeat says. */
  readonly producerGroups = new Set(['CLIENT_INNER_PRODUCER']);
  readonly consumerData: object[] = [];
  /** By request code: what the broker asks. */
  readonly handlers = new Map<number, (request: Frame) => void>();
  master: NodeId = NODE_IDS[0]!;
  /** Also the first slave. */
  relay: NodeId = NODE_IDS[1]!;
  readonly #queueCounts = new Map<string, number>();
  readonly #connections = new Map<NodeId, Connection>();
  #opaque = 0;

  constructor(program: Program) {
    this.program = program;
    program.every(ROUTE_MS, async () => this.#refreshRoutes());
    program.after(1, () => program.every(HEARTBEAT_MS, () => this.heartbeat()));
  }

  /** As the name server last said it. 0: no route yet. */
  queueCount(topic: string): number {
    if (!this.#queueCounts.get(topic)) this.#refreshRoute(topic);
    return this.#queueCounts.get(topic) ?? 0;
  }

  /** null: the next request to the master opens a new connection. */
  get linkToMaster(): Link | null {
    const link = this.#connections.get(this.master)?.link;
    return link?.isCut === false ? link : null;
  }

  heartbeat(): Promise<unknown> {
    const body = {
      clientID: this.program.clientId,
      consumerDataSet: this.consumerData,
      producerDataSet: [...this.producerGroups].map((groupName) => ({ groupName })),
    };
    const nodeIds = this.consumerData.length > 0 ? NODE_IDS : [this.master, this.relay];
    return Promise.all(nodeIds.map((to) => this.ask(REQUEST.heartbeat, {}, { body, to })));
  }

  /** @returns null: no answer */
  ask(code: number, fields: Fields, call: Call = {}): Promise<Frame | null> {
    const { body = new Uint8Array(), to = this.master, timeoutMs = CALL_MS } = call;
    const { program } = this;
    const connection = this.#connectionTo(to);
    if (connection === null) return program.sleep(1).then(() => null);
    const opaque = ++this.#opaque;
    const frame: Frame = {
      form: 'json',
      code,
      opaque,
      isResponse: false,
      isOneway: timeoutMs === 0,
      language: 'JAVA',
      version: 479,
      remark: null,
      fields: new Map(Object.entries(fields).map(([name, value]) => [name, String(value)])),
      body: body instanceof Uint8Array ? body : Buffer.from(JSON.stringify(body)),
    };
    const bytes = bytesOf(frame);
    connection.link.toServer(() => connection.socket.push(bytes));
    if (frame.isOneway) return Promise.resolve(null);
    return new Promise((resolve) => {
      const end = (answer: Frame | null): void => {
        connection.open.delete(opaque);
        timer.cancel();
        if (answer === null) program.troubled();
        if (program.isAlive) resolve(answer);
      };
      const timer = program.after(timeoutMs, () => end(null));
      connection.open.set(opaque, end);
    });
  }

  #refreshRoutes(): void {
    const { leader, nodes } = this.program.world.brokers;
    this.master = leader?.nodeId ?? this.master;
    const others = [...nodes.keys()].filter((nodeId) => nodeId !== this.master);
    const { has, random } = this.program.world;
    this.relay = (has('follower reads') ? random.pick(others) : others[0]) ?? this.relay;
    for (const topic of this.#queueCounts.keys()) this.#refreshRoute(topic);
  }

  /** Clients keep the last route of a topic that is gone. */
  #refreshRoute(topic: string): void {
    const config = this.program.world.brokers.options.log.state.topic(topic);
    if (config !== null) this.#queueCounts.set(topic, config.queueCount);
  }

  #connectionTo(nodeId: NodeId): Connection | null {
    const known = this.#connections.get(nodeId);
    if (known?.link.isCut === false) return known;
    const connected = this.program.connect(nodeId);
    if (connected === null) return null;
    const { link, node } = connected;
    const open: Connection['open'] = new Map();
    const reader = new FrameReader();
    const socket: Socket = serverSocket(link, this.program.host, 1_024 + this.#opaque, (bytes) => {
      for (const frame of reader.push(bytes)) {
        if (frame.isResponse) open.get(frame.opaque)?.(frame);
        else if (frame.isOneway) this.handlers.get(frame.code)?.(frame);
        // The broker asks to learn whether the client is there; any response will do.
        else link.toServer(() => socket.push(bytesOf({ ...frame, isResponse: true, code: 1 })));
      }
    });
    link.onCut(() => {
      socket.destroy();
      for (const end of [...open.values()]) end(null);
    });
    node.classic.admit(socket);
    this.#connections.set(nodeId, { link, socket, open });
    return { link, socket, open };
  }
}

/** The broker's end of the link. It has no handle: the endpoint takes the client's address only from a `Socket`. */
function serverSocket(link: Link, host: string, port: number, onBytes: (bytes: Buffer) => void) {
  const socket = new Socket();
  const write = (pieces: readonly Buffer[], done: () => void): void => {
    const bytes = Buffer.concat(pieces);
    link.toClient(() => onBytes(bytes));
    done();
  };
  const members = {
    remoteAddress: host,
    remotePort: port,
    _read: () => {},
    setTimeout: () => socket,
    _write: (piece: Buffer, _: string, done: () => void) => write([piece], done),
    _writev: (all: { chunk: Buffer }[], done: () => void) =>
      write(
        all.map(({ chunk }) => chunk),
        done,
      ),
    resetAndDestroy: () => socket.destroy(),
  };
  for (const [name, value] of Object.entries(members))
    Object.defineProperty(socket, name, { value });
  return socket.once('close', () => link.cut());
}

function bytesOf(frame: Frame): Buffer {
  return Buffer.concat(encodeFrames([frame]));
}

export function jsonOf<Shape>(answer: Frame | null): Shape | null {
  return answer?.code === 0 ? (JSON.parse(Buffer.from(answer.body).toString()) as Shape) : null;
}
