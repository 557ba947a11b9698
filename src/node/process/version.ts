/** The version of this build, shown in banners, metrics and `mq-raft version`. */
export const VERSION = '0.7.0';
