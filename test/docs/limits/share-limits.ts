/** What the clients of a port can open or register (src/base/shares.ts). */
import { type Bound, portMaxOf } from '../../../src/base/shares.ts';
import { classic, common, grpc, http2, namesrv, remoting } from './constants.ts';
import { count, inner, type Row, type Section, size } from './page.ts';

/** @param ofConnection the bound that a connection has by other means */
function row(what: string, bound: Bound, beyond: string, ofConnection?: number): Row {
  const shown = bound.what.startsWith('bytes') ? size : count;
  const connectionMax = bound.connectionMax ?? ofConnection;
  const values = [bound.userMax, portMaxOf(bound)].map(shown);
  return [what, [connectionMax ? shown(connectionMax) : '-', ...values].join(' / '), beyond];
}

const { callsMax } = http2.AUTHENTICATED_LIMITS;
const { PORT_SHARES } = http2;
const { CLASSIC_SHARES, REMOTING_LIMITS: CLASSIC } = classic;
const { FRAME_SHARES } = remoting;
const { LEADER_SHARES } = common;
const { NAME_SERVER_SHARES } = namesrv;
const { CLIENT_SHARES, CLIENT_STREAMS } = grpc;

export const SHARE_SECTION: Section = {
  title: 'Shares of a port',
  text: `The values are for one connection / one user / the port. A user also gets at most four times what remains free, so a few users
cannot shut out the others. Clients without a verified user count as one user for each address.`,
  rows: [
    row('gRPC connections', PORT_SHARES.connections, 'closed at the first call'),
    row(
      'Open gRPC calls, from their headers on',
      PORT_SHARES.calls,
      '`RESOURCE_EXHAUSTED`',
      callsMax,
    ),
    inner(row('`Telemetry` streams', PORT_SHARES.streams, '`RESOURCE_EXHAUSTED`', callsMax)),
    inner(['`Telemetry` streams with one client id', count(CLIENT_STREAMS.countMax), 'busy']),
    inner(row('gRPC client ids without such a stream', CLIENT_SHARES.streamless, 'busy')),
    inner(row('Memory for the settings of gRPC clients', CLIENT_SHARES.settings, 'busy')),
    inner(
      row(
        'Pairs of gRPC producer and topic with transactions',
        CLIENT_SHARES.proofs,
        'the producer is asked about transactions only if it announces the topic',
      ),
    ),
    inner(
      row(
        'Messages in the unsettled answers to push consumers',
        CLIENT_SHARES.deliveries,
        'further ones are not renewed, and come again after their invisible time',
      ),
    ),
    inner(
      row(
        'Memory for notices about gRPC clients that wait for the leader',
        CLIENT_SHARES.notices,
        'the notice is dropped, which can delay or repeat a delivery',
      ),
    ),
    inner(
      row(
        'Large requests of a proxy that waits for their windows',
        PORT_SHARES.blockedUploads,
        '`RESOURCE_EXHAUSTED`',
      ),
    ),
    row(
      'Classic connections',
      CLASSIC_SHARES.connections,
      'busy; the client tries another node. Under access control, the oldest of the address that has proved no user is closed instead',
    ),
    inner(
      row(
        'Open classic requests, also at a name server',
        FRAME_SHARES.requests,
        'busy',
        CLASSIC.openCallsMax,
      ),
    ),
    inner(
      row(
        'Their frames, and unread answers',
        FRAME_SHARES.bytes,
        'busy; the connection of an answered POP is closed',
      ),
    ),
    inner(
      row(
        `Pairs of classic client and consumer or producer group; once for every ${size(CLASSIC.membershipSizeBytes)} of the two names`,
        CLASSIC_SHARES.memberships,
        'the heartbeat is busy, and the earlier one stays in force',
        2 * CLASSIC.groupsPerClientMax,
      ),
    ),
    inner(row('Memory for classic heartbeats', CLASSIC_SHARES.heartbeats, 'the same')),
    inner(
      row(
        'Pairs of classic connection and queue that it pulls, or whose start it asks for',
        CLASSIC_SHARES.queues,
        'busy for another queue',
      ),
    ),
    row(
      'Long polls at the leader, where all anonymous clients are one user',
      LEADER_SHARES.polls,
      'busy',
    ),
    row('Waiting pulls there', LEADER_SHARES.pulls, 'busy'),
    inner(
      row(
        'New consumers of lite topics in a minute, where each topic is a user',
        LEADER_SHARES.liteArrivals,
        'busy',
      ),
    ),
    row(
      'Lite subscriptions in one topic, where each consumer group is a user',
      LEADER_SHARES.liteSubscriptions,
      'refused',
    ),
    inner([
      'Clients that the leader remembers',
      `- / - / ${count(common.CLIENTS_MAX)}`,
      'the longest silent ones of the user with most count as gone',
    ]),
    inner([
      'Queue locks',
      'one for each queue and consumer group',
      'they follow from those limits, and are kept on disk',
    ]),
    row('Connections to a name server', NAME_SERVER_SHARES.connections, 'closed'),
    inner(row('gRPC connections to a name server', NAME_SERVER_SHARES.grpcConnections, 'closed')),
    inner(
      row(
        'Their open calls',
        NAME_SERVER_SHARES.calls,
        '`RESOURCE_EXHAUSTED`',
        namesrv.CONNECTION_CALLS_MAX,
      ),
    ),
    inner(row('Their unread answers', NAME_SERVER_SHARES.answers, '`RESOURCE_EXHAUSTED`')),
    inner(
      row(
        `Their registrations; once for every ${size(namesrv.REGISTRATION_SIZE_BYTES)} of memory, or about 1,500 topics`,
        NAME_SERVER_SHARES.registrations,
        '`RESOURCE_EXHAUSTED`, and an earlier one stays until it expires',
      ),
    ),
    inner([
      'Their incomplete requests',
      `- / - / ${size(namesrv.UNFINISHED.sizeBytesMax)}`,
      'the largest connections of the address that holds most are closed',
    ]),
  ],
};
