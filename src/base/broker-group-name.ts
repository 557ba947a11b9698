/** Classic consumers that are allocated queues by machine room take only brokers named `room@name`. */
export const BROKER_GROUP_NAME = /^(?=.{1,64}$)[\w-]+(@[\w-]+)?$/;
export const BROKER_GROUP_NAME_RULE = '1 to 64 of A-Z a-z 0-9 _ -, with at most one @ inside';

/** Ends the second name of a broker group in classic routes (namesrv/classic-routes.ts). */
export const RELAY_SUFFIX = '-relay';

/** The name under which a broker group relays sends to the fixed topics of a home. No broker group's name has a dot. */
export function ownerRelayName(home: string, brokerGroup: string): string {
  return `${home}.${brokerGroup}${RELAY_SUFFIX}`;
}
