/** The standbys of a broker group in `status`, as its leader reports them. */
import {
  isRefusingSends,
  type StandbyReport,
  standbyLagPhrase,
} from '../../protocol/requests/standby.ts';
import { labelled } from '../output/log-words.ts';
import { type Paint, plural } from '../output/text.ts';

const LABEL_AT = 11;

export function standbyLines(
  report: StandbyReport | undefined,
  columns: number,
  paint: Paint,
): readonly string[] {
  if (report === undefined) return [];
  const { members, lagMaxMessages } = report;
  const rows = members.map((each) => ({
    text: standbyLagPhrase(each).message,
    isBad: !each.isConnected,
  }));
  if (lagMaxMessages !== undefined) {
    const isBad = isRefusingSends(report);
    const bound = `the most current one may lag by ${plural(lagMaxMessages, 'message')}`;
    rows.push({ text: isBad ? `sends are refused: ${bound}` : bound, isBad });
  }
  const lines = rows.flatMap(({ text, isBad }, at) =>
    labelled(at === 0 ? '  standby' : '', text, LABEL_AT, columns).map((line) =>
      isBad ? paint(line, 'bad') : line,
    ),
  );
  return ['', ...lines];
}

export function standbyJson(report: StandbyReport | undefined): object | null {
  if (report === undefined) return null;
  return {
    lagMaxMessages: report.lagMaxMessages === undefined ? null : String(report.lagMaxMessages),
    isRefusingSends: isRefusingSends(report),
    members: report.members.map(({ nodeId, lagMessages, ...rest }) => ({
      id: nodeId,
      lagMessages: String(lagMessages),
      ...rest,
    })),
  };
}
