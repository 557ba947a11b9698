/** What nodes ask each other about their front processes. */
import { field, text } from '../wire/record-fields.ts';
import { listOf } from './call-fields.ts';
import { answer, defineRequest } from './define-request.ts';

/** The front processes that serve at the asked node, by the names that they have in deliveries. */
export const frontRelays = defineRequest('frontRelays', 1060, {
  needs: 'operator',
  since: 3,
  answeredBy: 'askedNode',
  fields: {},
  answer: answer('frontRelays', 1060, { relays: field(1, listOf(text)) }),
  routeBy: 'askedGroup',
});
