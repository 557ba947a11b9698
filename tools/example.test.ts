import { deepEqual, equal, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

test("the Java program of the developer's guide is the one that the tests run", () => {
  const program = readFileSync('docs/examples/java/HelloMessages.java', 'utf8');
  ok(readFileSync('docs/developing.md', 'utf8').includes(`\`\`\`java\n${program}\`\`\`\n`));
});

test('the Chinese README has the transcript of the English one, with its output', () => {
  const transcriptOf = (page: string) =>
    /^```console\n.*?^```$/ms.exec(readFileSync(page, 'utf8'))?.[0];
  equal(transcriptOf('README.zh-CN.md'), transcriptOf('README.md'));
});

// Other tests run the blocks of the English page.
test('the Chinese README has the commands and programs of the English one', () => {
  const codeOf = (path: string): readonly string[] =>
    [...readFileSync(path, 'utf8').matchAll(/^```(\w*)\n(.*?)^```$/gms)].map(
      ([, language, body = '']) =>
        // The output in a transcript differs from run to run, and shell comments are translated.
        language === 'console'
          ? (body.match(/^\$ .*/gm) ?? []).join('\n')
          : body.replace(/ +# .*/g, ''),
    );
  ok(codeOf('README.md').length > 1);
  deepEqual(codeOf('README.zh-CN.md'), codeOf('README.md'));
});

test('the outbox and the pipeline of the guide are parts of the programs that the tests run', () => {
  const unindented = (path: string) => readFileSync(path, 'utf8').replace(/^ +/gm, '');
  const [, section = ''] = unindented('docs/developing.md').split('## Store each result once');
  const blocks = [...section.matchAll(/^```java\n(.*?)^```$/gms)];
  for (const [at, name] of ['OnceGrpc', 'OnceClassic', 'OnceSpring'].entries()) {
    const program = unindented(`docs/examples/java/${name}.java`);
    for (const part of blocks[at]![1]!.split('// ...\n')) ok(program.includes(part), part);
  }
});
