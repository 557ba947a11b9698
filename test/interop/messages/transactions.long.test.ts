/** Transactions of the official clients. */
import {
  javaProgram,
  nodeTransactions,
  pythonProgram,
  rustProgram,
} from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { decidesItsTransactions } from '../helpers/transaction-scene.ts';

const programs = [
  await javaProgram('5.2.2'),
  nodeTransactions(),
  await pythonProgram(),
  await rustProgram(),
];

for (const [at, language] of ['Java', 'Node', 'Python', 'Rust'].entries()) {
  testWith(
    programs[at]!,
    `a transaction of the ${language} client outlives its leader and its producer, and is seen once or never`,
    decidesItsTransactions,
  );
}
