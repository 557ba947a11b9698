/** `import { startCluster } from 'mq-raft/testing'`: a real cluster for the tests of an application. */
export {
  type Cluster,
  type ClusterNode,
  type ClusterOptions,
  type GroupOptions,
  startCluster,
  type TopicOptions,
} from '../node/library/start-cluster.ts';
