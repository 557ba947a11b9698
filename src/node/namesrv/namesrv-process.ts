/**
 * A name server process. Prints one JSON line on standard output when it listens; logs are JSON
 * lines on standard error.
 */
import { unreachable } from '../../base/assert.ts';
import { isLocalAddress } from '../../config/common-settings.ts';
import {
  NAMESRV_SETTINGS,
  type NamesrvValues,
  namesrvProblems,
} from '../../config/namesrv-settings.ts';
import { NodeClock } from '../../io/node/node-clock.ts';
import { LineOutput, STDOUT } from '../../io/node/process/line-output.ts';
import type { MemberProofs } from '../../namesrv/member-check.ts';
import { type NameServerEvent, startNameServer } from '../../namesrv/namesrv-server.ts';
import { historyRefusalText } from '../../protocol/nodes/name-server.ts';
import { withProxyProtocol } from '../../rpc/proxy-acceptor.ts';
import { saveCodeCacheSoon } from '../process/code-cache.ts';
import { exitOnUncaught, exitWith, onStopSignal } from '../process/exit.ts';
import { KeyWatcher } from '../process/key-watcher.ts';
import { createLogger, type Logger } from '../process/logger.ts';
import { openNodeTls, tlsOptionsOf } from '../process/node-tls.ts';
import { settledOrEnd } from '../process/server-settings.ts';

function logEvent(logger: Logger, event: NameServerEvent): void {
  switch (event.kind) {
    case 'nodeJoined':
      logger.info({ event: 'namesrv.node_joined', ...event.node }, 'A node registered');
      return;
    case 'registrationRefused': {
      const { from, why, count } = event;
      logger.warn(
        { event: 'namesrv.registration_refused', from, why, count },
        'Refused a registration',
      );
      return;
    }
    case 'historyRefused':
      logger.error(
        { event: 'namesrv.history_refused', ...event.node, served: event.served },
        `This name server ${historyRefusalText(event.node, event.served)}`,
      );
      return;
    case 'historyChanged':
      logger.warn(
        { event: 'namesrv.history_changed', ...event.node, displaced: event.displaced },
        'A broker name is served from another cluster id now',
      );
      return;
    case 'nodeLeft':
      logger.info({ event: 'namesrv.node_left', ...event.node, why: event.why }, 'A node left');
      return;
    case 'masterChanged': {
      const { cluster, group, master, term } = event;
      const fields = { event: 'namesrv.master_changed', cluster, group, master, term };
      logger.info(fields, 'The master of a broker group changed');
      return;
    }
    case 'claimRefused': {
      const { node, term, highestTerm, highestNodeId, why } = event;
      const fields = { event: 'namesrv.claim_refused', ...node, term, highestTerm, highestNodeId };
      if (why === 'lowerTerm') logger.info(fields, 'An old leader claim was refused');
      else
        logger.error(
          fields,
          'Two histories claim one broker name: a directory was copied, or two clusters share a name',
        );
      return;
    }
    default:
      unreachable(event);
  }
}

function proofsOf(values: NamesrvValues, clock: NodeClock, logger: Logger): MemberProofs {
  const { 'access-key-file': keyPath, listen } = values;
  const requiresNodeCertificate = values['tls-client-auth'] === 'nodes';
  if (keyPath === null && !requiresNodeCertificate && !isLocalAddress(listen)) {
    logger.warn(
      { event: 'access.open', listen },
      'Any machine can register as a broker: set access-key-file (docs/access.md)',
    );
  }
  // The watcher ends with the process.
  const keys = keyPath === null ? null : new KeyWatcher(keyPath, clock, logger, 'verifies').ring;
  return { keys, requiresNodeCertificate };
}

function groupAndCluster(pair: string): readonly [string, string] {
  const [group = '', cluster = ''] = pair.split('=');
  return [group, cluster];
}

export async function runNameServer(): Promise<void> {
  exitOnUncaught();
  const { values, notes } = settledOrEnd(NAMESRV_SETTINGS, (settled) =>
    namesrvProblems(settled.values),
  );
  const { listen, supervised } = values;
  const logger = createLogger(values['log-level'], { process: 'namesrv' });
  for (const note of notes) logger.warn({ event: 'config.note', note }, 'The configuration');
  // The handler is installed before anything slow: process 1 of a container loses a signal that has no handler.
  let stop = async (): Promise<void> => {};
  onStopSignal(supervised, (why) => {
    logger.info({ event: 'process.stopping', why }, 'Stopping');
    stop().then(() => process.exit(0), exitWith);
  });
  const clock = new NodeClock();
  const tls = await openNodeTls({
    tls: tlsOptionsOf(values),
    directory: null,
    addresses: [],
    clock,
    logger,
  });
  const server = await startNameServer({
    listenAddress: listen,
    acceptor: tls.acceptor,
    around: (acceptor) =>
      withProxyProtocol(acceptor, { proxyFrom: values['proxy-from'], clock, logger }),
    hasRelay: values['classic-relay'],
    serveOnly: new Map(values['serve-only'].map(groupAndCluster)),
    certificates: { ownFingerprint: () => tls.certificate()?.fingerprint, revoke: tls.revoke },
    proofs: proofsOf(values, clock, logger),
    clock,
    onEvent: (event) => logEvent(logger, event),
  });
  stop = () => server.close();
  const ready = { event: 'ready', pid: process.pid, address: server.address };
  new LineOutput(STDOUT).write(`${JSON.stringify(ready)}\n`);
  saveCodeCacheSoon();
}
