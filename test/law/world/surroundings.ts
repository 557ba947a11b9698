/** What a node of the law finds around it: its broker group, the other groups, and the name server. */
import { assert } from '../../../src/base/assert.ts';
import { BrokerError } from '../../../src/broker/common/broker-api.ts';
import type { BrokerGroups } from '../../../src/broker/common/broker-groups.ts';
import type { Broker, BrokerOptions } from '../../../src/broker/group/broker.ts';
import { allowsFollower } from '../../../src/protocol/requests/broker-requests.ts';
import { isUnconfirmed } from '../../../src/protocol/requests/follower-reads.ts';
import { withOverrides } from '../../stack/planted/with-overrides.ts';
import type { BrokerNode } from './broker-node.ts';
import { nodeAt } from './names.ts';
import type { Surroundings } from './simulated-node.ts';

const HOUR_MS = 3_600_000;
const RETENTION_PERIOD_MS = 2_000;

export function surroundingsOf(node: BrokerNode): Surroundings {
  const { clock, group, machine, view: replica } = node;
  const { cluster } = group;
  const { name, onBug, random } = group.options;
  const caller = { brokerGroup: name, clock, isAlive: () => !node.isDead };
  return {
    clock,
    machine,
    onBug,
    random,
    replica,
    options: { ...machine.options(group.settings), clusterId: group.clusterId },
    network: {
      admin: group.adminTransportOf(node),
      forwards: { call: node.forward.bind(node), close: () => {} },
      connectBroker: (address) => cluster.connect(caller, nodeAt(address)),
      connectNameServer: () => cluster.nameServer,
    },
    createBroker: (wired) =>
      counting(node, withLimitsOfRun(node, group.options.plant(tuned(node, wired)))),
  };
}

/** What no setting offers: retention that a run of minutes and kilobytes reaches, and a catalogue that is not heard. */
function tuned(node: BrokerNode, wired: BrokerOptions): BrokerOptions {
  const [{ brokerGroups }, { retention }] = [wired, node.group.cluster];
  assert(brokerGroups !== undefined, 'a node knows the other broker groups');
  const own = {
    ...wired.ownSettings,
    get 'retention-hours'() {
      return wired.ownSettings['retention-hours'] ?? (retention.ageMsMax ?? 0) / HOUR_MS;
    },
    get 'retention-bytes'() {
      return retention.sizeBytesMax ?? 0;
    },
  };
  return {
    ...wired,
    // The files apply, as in an upgraded cluster, until an operator sets a value.
    isFounder: false,
    ownSettings: new Proxy(own, {
      get: (_, key) => Reflect.get(node.machine.straySettings, key) ?? Reflect.get(own, key),
    }),
    retentionPeriodMs: RETENTION_PERIOD_MS,
    retentionQueuesPerEntryMax: 3,
    brokerGroups: () => withStaleCopy(node, brokerGroups()),
  };
}

/** The cluster soon records the values of its files, and would miss that the run changes them. */
function withLimitsOfRun({ group }: BrokerNode, broker: Broker): Broker {
  const { settings } = broker;
  const get = settings.get.bind(settings);
  settings.get = (key, topic) => {
    const isOwn = key.startsWith('retention-') && !group.cluster.recordsRetention;
    return (isOwn ? settings.own[key] : undefined) ?? get(key, topic);
  };
  return broker;
}

/** Only the answers of the catalogue are lost. A broken link would also fail the calls beside them. */
function withStaleCopy({ group }: BrokerNode, real: BrokerGroups): BrokerGroups {
  const ask: BrokerGroups['ask'] = async (name, request, ...limits) => {
    const answer = await real.ask(name, request, ...limits);
    if (
      request.kind !== 'catalogueRead' ||
      group.options.timeline.monotonicMs() >= group.staleUntilMs
    )
      return answer;
    throw new BrokerError('timeout', 'The answer of the catalogue is lost.');
  };
  return withOverrides(real, { ask });
}

function counting({ group, nodeId: node, view }: BrokerNode, broker: Broker): Broker {
  const { name: brokerGroup, onLeaderlessPull, saw, timeline } = group.options;
  const { waits } = group.cluster;
  const serve: Broker['serve'] = (request, context) => {
    saw(`request ${request.kind}`);
    const serving = broker.serve(request, context);
    if (request.kind === 'receive') {
      const ended = () => {
        for (const tell of group.onPollEnd) tell(request.attemptId);
      };
      serving.then(ended, ended);
    }
    if (view.leadership() !== null || !allowsFollower(request)) return serving;
    const pull = request.kind === 'pull' && view.leader() === null ? request : null;
    const knewPause = pull !== null && view.state.group(pull.group)?.isPaused === true;
    return serving.then((answer) => {
      if (pull !== null && answer.kind === 'pulled' && isUnconfirmed(answer)) {
        const { queueId, queueOffset, topic } = pull;
        const read = { brokerGroup, topic, queueId, queueOffset, nextOffset: answer.nextOffset };
        const atMs = timeline.monotonicMs();
        onLeaderlessPull({ ...read, node, group: pull.group, atMs, knewPause });
      }
      saw(`${isUnconfirmed(answer) ? 'unconfirmed' : 'confirmed'} ${request.kind} at a follower`);
      return answer;
    });
  };
  // Requests end in any order, so a held result holds no other.
  const holding: Broker['serve'] = (request, context) => {
    if (waits.trap?.port !== 'result') return serve(request, context);
    return serve(request, context).then(async (answer) => {
      await waits.hold('result', () => request.kind);
      return answer;
    });
  };
  return withOverrides(broker, { serve: holding });
}
