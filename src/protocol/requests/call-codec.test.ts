import { deepEqual, equal, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { CodecError } from '../schema.ts';
import { field, list, text, u32 } from '../wire/record-fields.ts';
import { CallCodec } from './call-codec.ts';
import { optional, orNull } from './call-fields.ts';
import { type AnyMessage, answer, defineRequest, type RequestForm } from './define-request.ts';

/** A service at one time of its life. */
function serviceOf(...requests: readonly RequestForm<AnyMessage, AnyMessage>[]) {
  const envelope = { remainingMs: field(1, u32) };
  const failureCodes = ['busy', 'internal'];
  return new CallCodec({
    service: 'test.Service',
    requests,
    envelope,
    failureCodes,
    otherFailure: 'internal',
  });
}

const done = answer('done', 10, { count: field(1, u32) });
const old = serviceOf(
  defineRequest('put', 10, {
    needs: 'anybody',
    routeBy: 'askedGroup',
    fields: { name: field(1, text) },
    answer: done,
  }),
  defineRequest('count', 11, { needs: 'anybody', routeBy: 'askedGroup', fields: {}, answer: done }),
);
const later = serviceOf(
  defineRequest('put', 10, {
    needs: 'anybody',
    routeBy: 'askedGroup',
    fields: {
      name: field(1, text),
      note: field(2, optional(text)),
      owner: field(3, orNull(text), { since: 2 }),
      parts: field(4, list({ size: field(1, u32), unit: field(2, text, { since: 3 }) }), {
        since: 2,
      }),
    },
    answer: answer('done', 10, { count: field(1, u32), total: field(2, u32, { since: 2 }) }),
  }),
  defineRequest('drop', 12, {
    needs: 'anybody',
    routeBy: 'askedGroup',
    since: 2,
    fields: {},
    answer: answer('dropped', 11, {}),
  }),
);
const put = { kind: 'put', name: 'a', owner: null, parts: [] };
const callOf = (request: AnyMessage) => ({ remainingMs: 5, request });

test('what says nothing new is read by an older program', () => {
  const bytes = later.encodeCall(callOf(put));
  deepEqual(old.decodeCall(bytes), callOf({ kind: 'put', name: 'a' } as AnyMessage));
  deepEqual(old.encodeCall(callOf({ kind: 'put', name: 'a' } as AnyMessage)), bytes);
});

test('an older program overlooks a later field that says so, and no other', () => {
  const noted = { ...put, note: 'x' };
  const read = old.decodeCall(later.encodeCall(callOf(noted)));
  deepEqual(read.request, { kind: 'put', name: 'a' });
  const refused = [
    { ...put, owner: 'me' },
    { ...put, parts: [{ size: 1, unit: '' }] },
    { ...put, parts: [{ size: 1, unit: 'kg' }] },
    { kind: 'drop' },
  ];
  for (const request of refused) {
    const bytes = later.encodeCall(callOf(request));
    throws(() => old.decodeCall(bytes), CodecError);
    deepEqual(JSON.parse(JSON.stringify(later.decodeCall(bytes).request)), request);
  }
});

test('a reply of a newer program is read without what is not known', () => {
  const response = { kind: 'done', count: 3, total: 9 };
  const bytes = later.encodeReply({ kind: 'answer', response });
  deepEqual(old.decodeReply(bytes), { kind: 'answer', response: { kind: 'done', count: 3 } });
  const dropped = later.encodeReply({ kind: 'answer', response: { kind: 'dropped' } });
  throws(() => old.decodeReply(dropped), CodecError);
});

test('a failure that only a newer program knows keeps its sentence', () => {
  const failure = { kind: 'failure', code: 'tooHeavy', message: 'It weighs 5 t.' } as const;
  deepEqual(old.decodeReply(later.encodeReply(failure)), { ...failure, code: 'internal' });
});

test('kinds and numbers are given once', () => {
  const again = defineRequest('put', 12, {
    needs: 'anybody',
    routeBy: 'askedGroup',
    fields: {},
    answer: done,
  });
  const sameNumber = defineRequest('other', 10, {
    needs: 'anybody',
    routeBy: 'askedGroup',
    fields: {},
    answer: done,
  });
  const first = defineRequest('put', 10, {
    needs: 'anybody',
    routeBy: 'askedGroup',
    fields: {},
    answer: done,
  });
  throws(() => serviceOf(first, again), /a kind of its own/);
  throws(() => serviceOf(first, sameNumber), /a number of its own/);
  equal(serviceOf(first).formOf({ kind: 'put' }).repeat, 'safe');
});
