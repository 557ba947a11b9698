/** Describes the gRPC clients of this node from the settings on their telemetry streams. */
import { FILTER_TYPE } from '../../../../protocol/grpc-v2/enums.ts';
import type { FilterExpression } from '../../../../protocol/grpc-v2/types.ts';
import { filterText } from '../../../common/parse-sql-filter.ts';
import type { ConsumerSource } from '../../sessions/sessions.ts';
import { storageName } from '../resource-names.ts';
import type { ClientRegistry } from './client-registry.ts';
import { languageOf } from './settings.ts';

/** Languages by their number in the protocol, spelled as on the classic port. */
const LANGUAGES = [
  '',
  'JAVA',
  'CPP',
  'DOTNET',
  'GO',
  'RUST',
  'PYTHON',
  'PHP',
  'NODE_JS',
  'RUBY',
  'OBJECTIVE_C',
  'DART',
  'KOTLIN',
];

export function grpcConsumers(clients: ClientRegistry): ConsumerSource {
  return {
    *memberships() {
      for (const { group, clientId } of clients.consumers()) yield { group, clientIds: [clientId] };
    },
    *clients() {
      for (const { clientId, settings, stream } of clients.live()) {
        const { publishing, subscription } = settings;
        const group = subscription?.group ?? null;
        const topics = subscription?.subscriptions.map(({ topic }) => topic) ?? publishing?.topics;
        yield {
          clientId,
          role: subscription === null ? 'producer' : 'consumer',
          protocol: 'grpc',
          address: stream.peer,
          language: LANGUAGES[languageOf(settings)] ?? '',
          version: stream.version,
          ...(stream.user !== undefined && { user: stream.user }),
          group: group === null ? '' : storageName(group, stream.namespace),
          topics: (topics ?? []).map((topic) => storageName(topic, stream.namespace)),
          filters: (subscription?.subscriptions ?? []).map((each) =>
            announcedFilter(each.expression),
          ),
        };
      }
      yield* clients.senders.list();
    },
    *describe(wanted) {
      for (const { group, clientId, settings, stream } of clients.consumers()) {
        if (group !== wanted) continue;
        yield {
          clientId,
          protocol: 'grpc',
          address: stream.peer,
          language: LANGUAGES[languageOf(settings)] ?? '',
          version: stream.version,
          isBroadcasting: false,
          subscriptions: (settings.subscription?.subscriptions ?? []).map((each) => ({
            topic: storageName(each.topic, stream.namespace),
            filter: announcedFilter(each.expression),
          })),
          queues: [],
        };
      }
    },
  };
}

/** Unlike a poll, a description does not refuse a malformed filter. */
function announcedFilter(filter: FilterExpression | null): string {
  if (filter?.type === FILTER_TYPE.sql) return filterText({ sql: filter.expression });
  const tags = (filter?.expression ?? '').split('||').map((tag) => tag.trim());
  return filterText({ tags: tags.filter((tag) => tag !== '') });
}
