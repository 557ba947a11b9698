/** Including retired ones. Physical offsets that classic clients see have ten bits for the number of a broker group. */
export const BROKER_GROUP_COUNT_MAX = 1_000;
