/** What a program declares up to a feature level, a line for each command, field, table and request. */
import type { Fields } from '../../src/protocol/wire/record-fields.ts';
import type { Columns, TableForm } from '../../src/store/state/tables/define-table.ts';
import { type DeclaredField, declaredFields } from './declared-fields.ts';

interface Numbered {
  readonly kind: string;
  readonly number: number;
  readonly since: number;
  readonly fields: Fields;
}

export interface Declarations {
  readonly commands: readonly Numbered[];
  readonly tables: readonly (TableForm & { keyColumns?: Columns; valueColumns?: Columns })[];
  readonly brokerRequests: readonly Numbered[];
  readonly adminRequests: readonly Numbered[];
}

export function frozenForms(declarations: Declarations, level: number): readonly string[] {
  const upToLevel = <T extends { readonly since: number }>(all: readonly T[]) =>
    all.filter(({ since }) => since <= level);
  const fieldLines = (owner: string, fields: readonly DeclaredField[]): readonly string[] =>
    upToLevel(fields).flatMap(({ number, type, since, fields: nested }) => [
      `${owner}.${number}: ${type}, since ${since}`,
      ...fieldLines(`${owner}.${number}`, nested),
    ]);
  const line = (what: string, { kind, number, since }: Numbered) =>
    `${what} ${kind}: number ${number}, since ${since}`;
  return [
    ...upToLevel(declarations.commands).flatMap((format) => [
      line('command', format),
      ...fieldLines(`field ${format.kind}`, declaredFields(format.fields)),
    ]),
    ...upToLevel(declarations.tables).map(tableLine),
    // A request may gain a field without a level, because older programs pass over it.
    ...upToLevel(declarations.brokerRequests).map((form) => line('broker request', form)),
    ...upToLevel(declarations.adminRequests).map((form) => line('admin request', form)),
  ].sort();
}

/** The tables of the first release declare no columns; their rows in the fixtures fix them. */
function tableLine(form: Declarations['tables'][number]): string {
  const { prefix, since, snapshot, isCompared, topicAt, keyColumns, valueColumns } = form;
  const [key, value] = [keyColumns, valueColumns].map((columns) =>
    Object.values(columns ?? {}).map(({ name }) => name),
  );
  return `table ${prefix}: ${JSON.stringify({ since, snapshot, isCompared, topicAt, key, value })}`;
}
