/** HTTPS through a proxy. Only the files that the build bundles with their libraries may import this (ADR-1). */
import type { ClientRequest } from 'node:http';
import { isIP, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { HttpsProxyAgent } from 'https-proxy-agent';

type Target = Parameters<HttpsProxyAgent<string>['connect']>[1];

/**
 * The library opens the tunnel, and TLS runs over a stream around it. Node.js 24 and 26 reject a socket that has
 * unread bytes when a request gets it, and on a bare tunnel a nearby server's handshake arrives that early.
 */
export class ProxyTunnel extends HttpsProxyAgent<string> {
  readonly #tunnels = new WeakMap<Duplex, Socket>();

  override async connect(request: ClientRequest, target: Target): Promise<Socket> {
    const { host = '', port } = target;
    let status = 0;
    request.once('proxyConnect', ({ statusCode }) => {
      status = statusCode;
    });
    const tunnel = await super.connect(request, { host, port, secureEndpoint: false });
    // The library would pass any other answer off as the server's.
    if (status !== 200) throw new Error(`the proxy answered ${status}`);
    const socket = connectTls({
      socket: Duplex.from({ readable: tunnel, writable: tunnel }),
      host,
      ...(isIP(host) === 0 && { servername: host }),
      ca: this.connectOpts.ca,
    });
    this.#tunnels.set(socket, tunnel);
    return socket.once('close', () => tunnel.destroy());
  }

  /** An idle tunnel must not keep the process alive. Node.js reads the result, although its types say `void`. */
  override keepSocketAlive(socket: Duplex): unknown {
    this.#tunnels.get(socket)?.unref();
    return super.keepSocketAlive(socket);
  }

  override reuseSocket(socket: Duplex, request: ClientRequest): void {
    this.#tunnels.get(socket)?.ref();
    super.reuseSocket(socket, request);
  }
}
