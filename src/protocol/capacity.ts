/** How many topics and consumer groups a broker group may have. Settings, brokers and name servers share these figures. */

export const CAPACITY_SETTINGS = ['topics-max', 'consumer-groups-max'] as const;
export type CapacitySetting = (typeof CAPACITY_SETTINGS)[number];
export type Capacities = Readonly<Record<CapacitySetting, number>>;

/**
 * Auto-creation by mistyped names must not fill the tables of every replica. With the reserve for dead-letter topics, the
 * default is 30,000 topics. Both lists still fit in one frame for mqadmin.
 */
export const DEFAULT_CAPACITIES: Capacities = {
  'topics-max': 25_000,
  'consumer-groups-max': 25_000,
};

/** The highest value of either setting. Lists and registrations carry all names in one message. */
export const CAPACITY_MAX = 100_000;
