import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import {
  NOTHING_REQUIRED,
  type Requirement,
  type Security,
} from '../../../protocol/requests/security.ts';
import { NodeSecurity } from './node-security.ts';

const ENFORCE: Requirement = { ...NOTHING_REQUIRED, accessMode: 'enforce', version: 2 };

function aNode(keyId: string, settings: Partial<Security> = {}) {
  const own = () => ({
    settings: { ...NOTHING_REQUIRED, ...settings },
    keyId,
    hasCertificate: true,
    isNodeCertificate: false,
    plainTo: [],
  });
  const security = new NodeSecurity({ own, isRequiring: false });
  const admin = { required: null as Requirement | null };
  let onApplied = (): void => {};
  return {
    security,
    follow: () =>
      security.follow({
        state: { admin },
        onApplied: (listener) => {
          onApplied = listener;
        },
      }),
    apply: (required: Requirement | null) => {
      admin.required = required;
      onApplied();
    },
  };
}

test('a node is as strict as its settings or its group, whichever is more', () => {
  const { security, follow, apply } = aNode('key', { accessMode: 'observe', tlsMode: 'required' });
  follow();
  apply(ENFORCE);
  deepEqual(security.inForce, { accessMode: 'enforce', tlsMode: 'required', tlsClientAuth: 'off' });
  apply({ ...NOTHING_REQUIRED, version: 3 });
  deepEqual(security.inForce, { accessMode: 'observe', tlsMode: 'required', tlsClientAuth: 'off' });
  equal(security.refusal, null);
});

test('what it was told holds while derived state is empty or passes older requirements', () => {
  const { security, follow, apply } = aNode('key');
  security.learn(ENFORCE);
  follow();
  for (const older of [null, { ...NOTHING_REQUIRED, version: 1 }, ENFORCE, null]) {
    apply(older);
    equal(security.inForce.accessMode, 'enforce');
  }
});

test('a node without the means says what it lacks', () => {
  const { security, follow, apply } = aNode('');
  follow();
  apply(ENFORCE);
  match(security.refusal ?? '', /serves nobody.*access-mode enforce needs access-key-file/);
});

test('a requirement that its own log shows to be lowered does not close a starting node', () => {
  const { security, follow, apply } = aNode('');
  security.learn(ENFORCE);
  apply({ ...NOTHING_REQUIRED, version: 3 });
  follow();
  equal(security.refusal, null);
});
