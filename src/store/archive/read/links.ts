/**
 * Makes the cuts of several broker groups agree. Clocks differ, and a step between two groups is two entries:
 *
 * - A queue that its target has adopted must be sealed at its source.
 * - A message that its receiver has taken must be in the log of its sender, and must not wait there to be passed again.
 */
import { assert } from '../../../base/assert.ts';
import { PhysicalOffset } from '../../../base/units.ts';
import { PHYSICAL_OFFSETS_PER_INCARNATION } from '../../../protocol/fork-offsets.ts';
import { incarnationOf } from '../../../raft/incarnation.ts';
import type { Tip } from '../../log/commit-log.ts';
import type { Command } from '../../state/features/commands.ts';
import { PASSED_ON } from '../../state/features/holds/outbound.ts';
import type { Archive } from '../archive.ts';
import { isLink, visitRecords } from '../format/entries.ts';
import { type Piece, streamOf } from '../format/records.ts';
import { ArchiveRefusal } from '../format/seal.ts';
import { TIME_SLACK_MS } from '../limits.ts';
import { chainBack, entriesOf, piecesFrom } from './chain.ts';
import { type Cut, cutAtIndex, type TimedCut } from './cut.ts';

/** Maximum holds that one appended command ends. */
const ENDED_HOLDS_MAX = 256;

interface Link {
  readonly command: Command;
  /** The end of the command's entry. */
  readonly tip: Tip;
  /** The offset after the command. A hold uses it as its id. */
  readonly endOffset: number;
}

async function linksOf(archive: Archive, piece: Piece): Promise<readonly Link[]> {
  const links: Link[] = [];
  const numbers = piece.entries?.linkBlocks ?? [];
  for (const entry of numbers.length === 0 ? [] : await entriesOf(archive, piece, numbers)) {
    visitRecords(entry, {
      onCommand: (command, _, endOffset) => {
        if (isLink(command)) links.push({ command, tip: entry.tip, endOffset });
      },
    });
  }
  return links;
}

/** The offset as the receiver of a hold knows it. */
function shownOffset(offset: number, { term }: Pick<Tip, 'term'>): number {
  return offset + PHYSICAL_OFFSETS_PER_INCARNATION * incarnationOf(term);
}

/** Moves cuts until none has an effect without its cause: forward over entries without a time, or else back. */
export async function agreedCuts(
  archive: Archive,
  wanted: ReadonlyMap<string, TimedCut>,
  atMs: number,
): Promise<ReadonlyMap<string, TimedCut>> {
  const cuts = new Map(wanted);
  const near = new Map<string, readonly Link[]>();
  for (const [group, cut] of cuts) near.set(group, await linksNear(archive, cut, atMs));
  // The loop ends, because a cut that has moved back never moves forward again.
  for (let move = nextMove(cuts, near); move !== null; move = nextMove(cuts, near)) {
    const { group, index } = move;
    const before = cuts.get(group);
    assert(before !== undefined, 'a cut is moved');
    const cut = await cutAtIndex(archive, before.piece, index);
    if (cut === null)
      throw new ArchiveRefusal(
        `${group} does not reach back to entry ${index}`,
        'choose a later time',
      );
    cuts.set(group, { ...cut, indexMax: index > before.position.index ? before.indexMax : index });
  }
  return cuts;
}

async function linksNear(archive: Archive, cut: Cut, atMs: number): Promise<readonly Link[]> {
  const links: Link[] = [];
  for await (const piece of piecesFrom(
    archive,
    streamOf(cut.piece),
    Math.max(0, atMs - TIME_SLACK_MS),
  )) {
    if (piece.fromMs > atMs + TIME_SLACK_MS) break;
    for (const link of await linksOf(archive, piece)) {
      const isOfBranch = incarnationOf(link.tip.term) <= incarnationOf(cut.piece.to.term);
      if (isOfBranch && !link.command.kind.startsWith('hold')) links.push(link);
    }
  }
  return links;
}

function nextMove(cuts: ReadonlyMap<string, TimedCut>, near: ReadonlyMap<string, readonly Link[]>) {
  const seals = new Map<string, number>();
  for (const [group, links] of near) {
    for (const { command, tip } of links.toReversed()) {
      if (command.kind !== 'queueSeal') continue;
      for (const { queueId, epoch } of command.queues)
        seals.set(`${group} ${command.topic} ${queueId} ${epoch + 1}`, tip.index);
    }
  }
  for (const [group, links] of near) {
    for (const { command, tip } of links) {
      if (tip.index > (cuts.get(group)?.position.index ?? 0)) continue;
      const back = { group, index: tip.index - 1 };
      if (command.kind === 'inboundAdvance') {
        const [from = '', clusterId] = command.stream.split(' ');
        const sender = cuts.get(from);
        if (sender === undefined || sender.piece.clusterId !== clusterId) continue;
        if (command.lastHoldId >= shownOffset(sender.position.end, sender.position)) return back;
      } else if (command.kind === 'queueAdopt') {
        const { from, handOvers, topic } = command;
        const source = cuts.get(from);
        const index = handOvers.reduce(
          (last, { queueId, epoch }) =>
            Math.max(last, seals.get(`${from} ${topic} ${queueId} ${epoch}`) ?? 0),
          0,
        );
        if (source !== undefined && index > source.position.index)
          return index <= source.indexMax ? { group: from, index } : back;
      }
    }
  }
  return null;
}

/**
 * The commands that end the outbound holds of one broker group which their receivers have taken. A restored group passes
 * holds in a new stream, so the receivers would not know them again.
 *
 * @param baseIndex the restored log begins after this entry
 */
export async function endsOfTakenHolds(
  archive: Archive,
  cuts: ReadonlyMap<string, Cut>,
  own: Cut,
  baseIndex: number,
): Promise<readonly Command[]> {
  const { clusterId, groupId } = own.piece;
  const { holds, sinceMs } = await waitingHolds(archive, own, baseIndex);
  if (holds.length === 0) return [];
  const taken = new Map<string, number>();
  for (const cut of cuts.values()) {
    for await (const piece of chainBack(archive, cut.piece)) {
      if (piece.untilMs < sinceMs - TIME_SLACK_MS) break;
      for (const { command, tip } of await linksOf(archive, piece)) {
        if (command.kind !== 'inboundAdvance' || tip.index > cut.position.index) continue;
        const key = `${command.topic} ${command.queueId} ${command.stream}`;
        taken.set(key, Math.max(taken.get(key) ?? 0, command.lastHoldId));
      }
    }
  }
  const byTopic = new Map<string, { readonly holdId: PhysicalOffset }[]>();
  for (const { brokerGroup, holdId, queueId, shownId, topic } of holds) {
    if (shownId > (taken.get(`${topic} ${queueId} ${groupId} ${clusterId} ${brokerGroup}`) ?? -1))
      continue;
    const ended = byTopic.get(topic) ?? [];
    byTopic.set(topic, ended);
    ended.push({ holdId });
  }
  return [...byTopic].flatMap(([topic, ended]) =>
    Array.from({ length: Math.ceil(ended.length / ENDED_HOLDS_MAX) }, (): Command => {
      return {
        kind: 'holdEnd',
        topic,
        holds: ended.splice(0, ENDED_HOLDS_MAX),
        outcome: PASSED_ON,
        knownUntilMs: 0,
      };
    }),
  );
}

async function waitingHolds(archive: Archive, cut: Cut, baseIndex: number) {
  const holds = [];
  const ended = new Set<number>();
  let sinceMs = 0;
  for await (const piece of chainBack(archive, cut.piece)) {
    if (piece.to.index <= baseIndex) break;
    for (const { command, endOffset, tip } of (await linksOf(archive, piece)).toReversed()) {
      if (tip.index > cut.position.index) continue;
      if (command.kind === 'holdEnd') for (const { holdId } of command.holds) ended.add(holdId);
      if (command.kind !== 'holdOutbound' || ended.delete(endOffset)) continue;
      holds.push({
        ...command,
        holdId: PhysicalOffset(endOffset),
        shownId: shownOffset(endOffset, tip),
      });
      sinceMs = piece.fromMs;
    }
  }
  return { holds, sinceMs };
}
