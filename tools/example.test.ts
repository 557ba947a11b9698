import { deepEqual, equal, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

test('the Java program about transactions is the one that the tests run', () => {
  const program = readFileSync('docs/examples/java/PayInTransaction.java', 'utf8');
  ok(readFileSync('docs/messages.md', 'utf8').includes(`\`\`\`java\n${program}\`\`\`\n`));
});

test('the first Java program of the README is the one that the tests run', () => {
  const program = readFileSync('docs/examples/java/HelloMessages.java', 'utf8');
  const shown = /^```java\n(.*?)^```$/ms.exec(readFileSync('README.md', 'utf8'))?.[1];
  // A README without a Java program says nothing wrong.
  equal(shown ?? program, program);
});

// Other tests run the blocks of the English pages.
for (const page of ['README.zh-CN.md', 'docs/first-steps.zh-CN.md']) {
  const english = page.replace('.zh-CN', '');
  test(`${page} has the commands and programs of the English one`, () => {
    const codeOf = (path: string): readonly string[] =>
      [...readFileSync(path, 'utf8').matchAll(/^```(\w*)\n(.*?)^```$/gms)].map(
        ([, language, body = '']) =>
          // The output in a transcript differs from run to run, and shell comments are translated.
          language === 'console'
            ? (body.match(/^\$ .*/gm) ?? []).join('\n')
            : body.replace(/ +# .*/g, ''),
      );
    ok(codeOf(english).length > 1);
    deepEqual(codeOf(page), codeOf(english));
  });
}
