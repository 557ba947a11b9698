/**
 * Commands by kind and by number: encodes, decodes and finds the rules of each. Production has one set
 * (commands.ts); tests also run replicas with fewer levels, or with commands of their own.
 */
import { assert } from '../../../base/assert.ts';
import { viewOf } from '../../../base/bytes.ts';
import { CorruptionError } from '../../../base/errors.ts';
import {
  COMMAND_HEADER_SIZE_BYTES,
  checkedCommandEnd,
  sealCommand,
} from '../../../protocol/log/command-header.ts';
import { NewerRecord } from '../../../protocol/wire/newer-record.ts';
import { ByteReader, ByteWriter } from '../../../protocol/wire/protobuf-bytes.ts';
import type { AnyCommand, CommandDeclaration } from './define-command.ts';

/** Protobuf's wire type of a nested message. */
const SIZED = 2;

export class CommandSet<C extends AnyCommand, R extends AnyCommand> {
  /** The highest feature level of this program. A record of a higher level is not read. */
  readonly levelMax: number;
  readonly all: readonly CommandDeclaration<C, R>[];
  readonly #byKind = new Map<string, CommandDeclaration<C, R>>();
  readonly #byTag = new Map<number, CommandDeclaration<C, R>>();
  readonly #writer = new ByteWriter();

  constructor(all: readonly CommandDeclaration<C, R>[], levelMax: number) {
    this.all = [...all].sort((a, b) => a.format.number - b.format.number);
    this.levelMax = levelMax;
    for (const declaration of all) {
      const { kind, number, since } = declaration.format;
      const isNew = !this.#byKind.has(kind) && !this.#byTag.has(tagOf(declaration));
      assert(isNew, 'a command has a kind and a number of its own', () => ({ kind, number }));
      assert(since >= 1, 'levels begin with 1');
      this.#byKind.set(kind, declaration);
      this.#byTag.set(tagOf(declaration), declaration);
    }
  }

  /** The command set of a program that supports only this level. */
  upTo(levelMax: number): CommandSet<C, R> {
    const known = this.all.filter(({ format }) => format.since <= levelMax);
    return new CommandSet(known, levelMax);
  }

  rulesOf({ kind }: AnyCommand): CommandDeclaration<C, R> {
    const declaration = this.#byKind.get(kind);
    assert(declaration !== undefined, 'a command is declared', () => ({ kind }));
    return declaration;
  }

  /** The lowest feature level at which a program reads the command correctly. */
  levelOf(command: C): number {
    const { since, shape } = this.rulesOf(command).format;
    return Math.max(since, shape.levelOf(command));
  }

  encode(command: C): Buffer {
    const declaration = this.rulesOf(command);
    this.#writer.begin();
    declaration.format.shape.write(this.#writer, tagOf(declaration), command);
    const record = this.#writer.finish(COMMAND_HEADER_SIZE_BYTES);
    sealCommand(record, this.levelOf(command));
    return record;
  }

  /** The kind of the command record at `at`, without checking or decoding it; null: this set does not have it. */
  kindAt(bytes: Uint8Array, at: number): string | null {
    const record = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const tag = new ByteReader(record, at + COMMAND_HEADER_SIZE_BYTES, record.length).varint();
    return this.#byTag.get(tag)?.format.kind ?? null;
  }

  /**
   * @throws CorruptionError when the bytes at `at` are no command
   * @throws NewerRecord when they are a command that this set does not have
   */
  decode(bytes: Uint8Array, at = 0, view: DataView = viewOf(bytes)): C {
    const record = Buffer.isBuffer(bytes)
      ? bytes
      : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const end = checkedCommandEnd(record, view, at, this.levelMax);
    const reader = new ByteReader(record, at + COMMAND_HEADER_SIZE_BYTES, end);
    const tag = reader.varint();
    const declaration = this.#byTag.get(tag);
    if (declaration === undefined) {
      if (tag % 8 !== SIZED) throw new CorruptionError('Command record: no command');
      throw new NewerRecord(null, `command ${Math.floor(tag / 8)} in the log`);
    }
    // The shape produces values of its own declaration, which is a member of C.
    const command = declaration.format.shape.read(reader) as C;
    if (reader.at !== end) throw new NewerRecord(null, 'a command in the log');
    return command;
  }
}

function tagOf({ format }: { readonly format: { readonly number: number } }): number {
  return format.number * 8 + SIZED;
}
