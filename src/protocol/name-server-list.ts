/**
 * The value of the setting `name-servers`: `payments=10.0.0.1:9876/east,10.1.0.1:9876/west`. It names its cluster,
 * because a restored copy has the settings of the original and must not register with its name servers.
 */
import { clusterNameOf } from '../base/cluster-name.ts';
import { PORT_MAX } from '../base/port.ts';
import { field, text, type ValueOf } from './wire/record-fields.ts';

export const NAME_SERVER_COUNT_MAX = 16;
const ENTRY = /^((?:[\w.-]{1,253}|\[[0-9A-Fa-f:.]+\]):(\d{1,5}))(?:\/([\w-]{1,64}))?$/;

/** An empty region means that the region is unknown. */
export const nameServerPlace = { address: field(1, text), region: field(2, text) };
export type NameServerPlace = ValueOf<typeof nameServerPlace>;

interface NameServerList {
  readonly cluster: string;
  readonly places: readonly NameServerPlace[];
}

export function nameServerListText({ cluster, places }: NameServerList): string {
  const entries = places.map(({ address, region }) => (region ? `${address}/${region}` : address));
  return `${cluster}=${entries.join(',')}`;
}

/** @returns null if the text is not a valid list */
export function parseNameServerList(value: string): NameServerList | null {
  const [cluster = '', list = '', ...rest] = value.split('=');
  const entries = list.split(',');
  if (!/^[\w-]{1,64}$/.test(cluster) || rest.length > 0 || entries.length > NAME_SERVER_COUNT_MAX)
    return null;
  const places = entries.flatMap((entry) => {
    const [, address, port, region = ''] = ENTRY.exec(entry) ?? [];
    return address === undefined || Number(port) > PORT_MAX ? [] : { address, region };
  });
  const isWhole = new Set(places.map(({ address }) => address)).size === entries.length;
  return isWhole ? { cluster, places } : null;
}

/** A node that was started without name servers stays unlisted: that is how a replaced history is read. */
export function nameServersInForce(
  own: readonly string[],
  recorded: string,
  clusterId: string,
): readonly NameServerPlace[] {
  const list = own.length === 0 ? null : parseNameServerList(recorded);
  if (list?.cluster === clusterId) return list.places;
  // A group that was restored into its cluster has the list of its backup, which may be outdated.
  const kept = list?.cluster === clusterNameOf(clusterId) ? list.places : [];
  const others = own.filter((address) => kept.every((place) => place.address !== address));
  return [...kept, ...others.map((address) => ({ address, region: '' }))];
}

interface Located {
  readonly raftAddress: string;
  readonly region?: string | undefined;
}

/** The recorded region, or else those of the brokers on the same machine. Empty: it is not known. */
export function regionsOfNameServer(
  { address, region }: NameServerPlace,
  brokers: readonly Located[],
): readonly string[] {
  if (region !== '') return [region];
  const hostOf = (each: string): string => each.slice(0, each.lastIndexOf(':'));
  const beside = brokers.filter(({ raftAddress }) => hostOf(raftAddress) === hostOf(address));
  return [...new Set(beside.flatMap((each) => each.region ?? []))];
}
