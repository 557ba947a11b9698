/** The machines of the cluster, and which one's loss is survived. */
import type { VNode } from 'preact';
import type { MachineStatus } from '../api.ts';
import { sizeText } from '../format.ts';
import { useWords } from '../language.ts';
import { type Column, Foreign, Mark, Table, type Tone } from '../parts.tsx';
import type { Words } from '../words.ts';

/** null while a broker group cannot tell. */
export function lossSentence(machines: readonly MachineStatus[], words: Words): string | null {
  if (machines.length === 0 || machines.some(({ stops }) => stops === null)) return null;
  const fatal = machines.filter(({ stops }) => stops?.length).map(({ machine }) => machine);
  return fatal.length === 0 ? words.machines.survivesAny : words.machines.needs(fatal);
}

export function Machines({
  machines,
}: {
  readonly machines: readonly MachineStatus[];
}): VNode | null {
  const words = useWords();
  if (machines.length === 0) return null;
  const isGood = (machine: MachineStatus) => Number(stateOf(machine, words).tone === 'good');
  return (
    <section class="card">
      <h2>{words.machines.title}</h2>
      <Table
        label={words.machines.title}
        columns={columnsOf(words)}
        rows={machines.toSorted((a, b) => isGood(a) - isGood(b))}
        keyOf={({ machine }) => machine}
      />
    </section>
  );
}

function columnsOf(words: Words): readonly Column<MachineStatus>[] {
  const { machines, safety } = words;
  return [
    { title: machines.machine, cell: ({ machine }) => <Foreign text={machine} /> },
    { title: safety.state, cell: (machine) => <Mark {...stateOf(machine, words)} /> },
    { title: machines.brokers, isNumber: true, cell: ({ nodes }) => nodes.length },
    {
      title: machines.leaders,
      isNumber: true,
      cell: ({ nodes }) => nodes.filter(({ isLeader }) => isLeader).length,
    },
    {
      title: safety.free,
      isNumber: true,
      isExtra: true,
      cell: ({ disks: [disk] }) => (disk === undefined ? '–' : sizeText(disk.room.freeBytes)),
    },
    {
      title: machines.loss,
      cell: ({ isDown, stops }) => (isDown || stops === null ? '–' : machines.stops(stops.length)),
    },
  ];
}

function stateOf(
  { disks, isDown, nodes }: MachineStatus,
  { machines, safety }: Words,
): { tone: Tone; text: string } {
  if (isDown) return { tone: 'bad', text: safety.states.unreachable };
  if (disks.some(({ room }) => room.level === 'full'))
    return { tone: 'bad', text: safety.states['disk full'] };
  const unreadyCount = nodes.filter(({ state }) => state !== 'ready').length;
  if (unreadyCount > 0) return { tone: 'warn', text: machines.unready(unreadyCount) };
  return nodes.some(({ isDrained }) => isDrained)
    ? { tone: 'warn', text: safety.drained }
    : { tone: 'good', text: safety.states.ready };
}
