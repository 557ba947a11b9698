/** `import { startCluster } from 'mq-raft/testing'`: a real cluster for the tests of an application. */
export {
  type Cluster,
  type ClusterNode,
  type ClusterOptions,
  startCluster,
} from '../node/library/start-cluster.ts';
