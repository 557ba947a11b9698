import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { EVERY_TYPE } from '../../../../protocol/message/message-types.ts';
import { typesKnownTo } from './known-types.ts';

test('a client hears of priorities and lite topics when it knows them, and of no type that it could stumble over', () => {
  const told = (language: string, version: string) =>
    typesKnownTo({ language, version, grpcLibrary: '', isEncrypted: false }, EVERY_TYPE);
  const [first, all] = [
    [1, 2, 3, 4],
    [1, 2, 3, 4, 5, 6],
  ];
  for (const version of ['5.0.5', '5.1.0', '', 'next']) deepEqual(told('JAVA', version), first);
  for (const version of ['5.2.0', '5.10.1', '6.0.0']) deepEqual(told('JAVA', version), all);
  deepEqual(told('HTTP', '1.0.8'), all);
  deepEqual(told('PYTHON', '5.1.2'), all);
  for (const language of ['RUST', 'GOLANG', 'DOTNET', 'CPP', 'constructor']) {
    deepEqual(told(language, '9.0.0'), first);
  }
});
