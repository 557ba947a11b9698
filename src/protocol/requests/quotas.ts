/** Operators set and list quotas. */

import { QUOTA_MEASURES, QUOTA_SCOPES } from '../quota.ts';
import { onCluster } from '../security/access.ts';
import { field, flag, list, text, u64, type ValueOf } from '../wire/record-fields.ts';
import { word } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { keepFirst } from './route-by.ts';

export const quotaFields = {
  scope: field(1, word(QUOTA_SCOPES)),
  name: field(2, text),
  measure: field(3, word(QUOTA_MEASURES)),
  /** 0 removes the limit. */
  limit: field(4, u64),
};

const described = {
  ...quotaFields,
  /** Requests that the answering node has refused or delayed since it started. */
  throttledCount: field(5, u64),
};

/** Sets all of the quotas or none. A topic's own administrators may not, because they could lift their own limits. */
export const quotaPut = defineRequest('quotaPut', 92, {
  needs: 'operator',
  since: 2,
  fields: { quotas: field(1, list(quotaFields)), isDryRun: field(2, flag) },
  answer: answer('quotaPut', 92, {}),
  routeBy: 'everyGroup',
  merge: keepFirst,
  catalogueItems: ({ quotas }) =>
    quotas.map(({ scope, name, measure }) => ['quota', scope, name, measure]),
});

export const quotaList = defineRequest('quotaList', 93, {
  needs: [onCluster('list')],
  since: 2,
  fields: {},
  answer: answer('quotas', 93, { quotas: field(1, list(described)) }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({ ...a, quotas: [...a.quotas, ...b.quotas] }),
  locate: (part, mark) => ({ ...part, quotas: mark(part.quotas) }),
});

export type QuotaPutRequest = RequestOf<typeof quotaPut>;
export type QuotaDescription = ValueOf<typeof described>;
