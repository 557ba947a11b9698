/**
 * The link between two sites in network namespaces. The kernel may lack netem, so calls to a raft port of the other site
 * are redirected to a relay on this machine, which delays them. A cut drops their packets, so neither end is told.
 */
import { type Network, PORTS } from './network.ts';
import { GOOD, Relay, type Way } from './proxies.ts';
import { run } from './shell.ts';

export class SiteLink {
  readonly #network: Network;
  readonly #way: Way = { isBlocked: false, badness: GOOD };
  readonly #relays: { readonly from: string; readonly relay: Relay }[] = [];

  private constructor(network: Network) {
    this.#network = network;
  }

  /** Connections that exist already stay direct, so it comes before the nodes start. */
  static async between(network: Network, near: readonly string[], far: readonly string[]) {
    if (network.kind !== 'namespaces') throw new Error('Two sites need network namespaces');
    const link = new SiteLink(network);
    for (const a of near) {
      for (const b of far) await link.#redirect(a, b).then(() => link.#redirect(b, a));
    }
    return link;
  }

  /** @param delayMs in each direction */
  delay(delayMs: number): void {
    this.#way.badness = { ...GOOD, delayMs };
  }

  cut(): Promise<void> {
    return this.#drop('-A');
  }

  /** Requires a cut. */
  mend(): Promise<void> {
    return this.#drop('-D');
  }

  close(): void {
    for (const { relay } of this.#relays) relay.close();
  }

  async #redirect(from: string, to: string): Promise<void> {
    const { raft } = this.#network.addressesOf(to);
    const relay = new Relay(raft, this.#way, this.#way);
    await relay.listen(hostOf(this.#network.nameServerAddress(0)));
    this.#relays.push({ from, relay });
    const match = ['-p', 'tcp', '-d', hostOf(raft), '--dport', String(PORTS.raft)];
    await this.#iptables(
      from,
      'nat',
      '-A',
      'OUTPUT',
      ...match,
      '-j',
      'DNAT',
      '--to',
      relay.address,
    );
  }

  /** In a table that the healing of other faults does not flush. */
  async #drop(verb: '-A' | '-D'): Promise<void> {
    const changes = this.#relays.flatMap(({ from, relay }) => {
      const [host = '', port = ''] = relay.address.split(':');
      const [there, back] = [
        ['POSTROUTING', '-d', host, '-p', 'tcp', '--dport', port],
        ['PREROUTING', '-s', host, '-p', 'tcp', '--sport', port],
      ];
      return [there, back].map((rule) =>
        this.#iptables(from, 'mangle', verb, ...rule, '-j', 'DROP'),
      );
    });
    await Promise.all(changes);
  }

  async #iptables(node: string, table: string, ...args: readonly string[]): Promise<void> {
    const [command = '', ...words] = this.#network.launcherOf(node);
    await run(command, ...words, 'iptables', '-w', '-t', table, ...args);
  }
}

function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':'));
}
