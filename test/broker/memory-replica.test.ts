import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { advance } from '../../src/base/units.ts';
import { encodeMembership } from '../../src/protocol/log/membership-codec.ts';
import { entrySizeBytes } from '../../src/raft/entry.ts';
import { RECOVERED_GROUP } from '../store/recovery-fixture.ts';
import { openBroker } from './broker-fixture.ts';

test('an offset id that points into the membership entry of a restore finds nothing', async () => {
  const { replica, serve } = await openBroker();
  const last = replica.applied.at(-1)!;
  const physicalOffset = advance(last.payloadOffset, entrySizeBytes(last.payload.length));
  replica.follow({
    ...last,
    index: advance(last.index, 1),
    type: 'config',
    payload: encodeMembership(RECOVERED_GROUP),
    payloadOffset: physicalOffset,
  });
  equal((await serve({ kind: 'findByPlace', physicalOffset }, 'foundAt')).records.length, 0);
});
