/** `mq-raft check`: shows the judgement of client/cluster-checks.ts. */
import type { Command } from 'commander';
import { judgeCluster } from '../../client/cluster-checks.ts';
import type { Seen } from '../../client/machines.ts';
import { NoNodesKnown } from '../../client/node-directory.ts';
import type { Finding } from '../../protocol/admin/admin-plan.ts';
import { allChecksOf, type CheckReport } from '../../protocol/admin/admin-report.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import { askGroup } from '../change/admin-question.ts';
import { brokerGroupOption } from '../change/change-options.ts';
import { checksText } from '../change/plan-output.ts';
import { inEachGroup, severalGroups } from '../invocation/each-group.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import type { Verb } from '../invocation/verb.ts';
import { withBrokerGroup } from '../output/json.ts';
import { contextChecks } from './context-check.ts';
import { adviceTexts, checkReportJson, checkReportText } from './doctor-output.ts';
import { lossLines, machineLines } from './machines/machines-output.ts';
import { lookAtCluster } from './status.ts';

export const checkVerb: Verb = {
  name: 'check',
  short: 'check',
  description: 'check quorum margin, machines, name servers, disks, clocks, versions',
  help: `Exit code 8 when a check has failed. What several brokers report alike is one
finding; --broker-group shows the nodes and all findings of one broker group.

Examples:
  mq-raft cluster check
  mq-raft check -o json | jq '.checks[] | select(.verdict != "ok")'`,
  build: (command, run) =>
    void command.addOption(brokerGroupOption()).action((_options, self: Command) =>
      run(self, async (invocation) => {
        const isSeveral = (await severalGroups(invocation)) !== null;
        return isSeveral ? checkAll(invocation) : checkOne(invocation);
      }),
    ),
};

async function checkOne(invocation: Invocation): Promise<CliExit> {
  const { environment, output, paint, print } = invocation;
  const report = await reportOf(invocation);
  const seen = await seenOf(invocation);
  const judged = judgeCluster(seen, new Map([[seen.status.groups[0]?.group ?? '', report]]));
  const { findings } = judged;
  print(
    output === 'json'
      ? checkReportJson(report, judged, isHealthy(findings))
      : checkReportText(report, findings, environment.stdout.columns, paint),
  );
  return isHealthy(findings) ? CLI_EXIT.ok : CLI_EXIT.unhealthy;
}

async function checkAll(invocation: Invocation): Promise<CliExit> {
  const { environment, output, paint, print } = invocation;
  const reports = new Map<string, CheckReport>();
  const [seen] = await Promise.all([
    seenOf(invocation),
    inEachGroup(invocation, {}, async (one) => {
      reports.set(one.brokerGroup.brokerGroup ?? '', await reportOf(one));
      return CLI_EXIT.ok;
    }),
  ]);
  const ordered = [...reports].sort(([a], [b]) => (a < b ? -1 : 1));
  const judged = judgeCluster(seen, reports);
  const [{ findings }, { machines }] = [judged, seen];
  const { columns } = environment.stdout;
  if (output === 'json') {
    for (const [group, report] of ordered)
      print(
        withBrokerGroup(checkReportJson(report, judged, isHealthy(allChecksOf(report))), group),
      );
  } else if (findings.length > 0) {
    const head = [
      ...machineLines(machines, columns, paint),
      ...lossLines(machines, columns, paint),
    ];
    const advice = new Set(ordered.flatMap(([, report]) => adviceTexts(report, columns, paint)));
    const above = head.length === 0 ? '' : `${head.join('\n')}\n\n`;
    print(above + checksText(findings, columns, paint) + [...advice].join(''));
  }
  return isHealthy(findings) ? CLI_EXIT.ok : CLI_EXIT.unhealthy;
}

function isHealthy(findings: readonly Finding[]): boolean {
  return findings.every(({ verdict }) => verdict !== 'failed');
}

async function seenOf(invocation: Invocation): Promise<Seen> {
  try {
    return await lookAtCluster(invocation);
  } catch (error) {
    // The checks of the broker groups meet the same obstacle, and report it.
    if (!(error instanceof BrokerError) && !(error instanceof NoNodesKnown)) throw error;
    return { status: { groups: [], nameServers: [] }, reports: [], machines: [] };
  }
}

async function reportOf(invocation: Invocation): Promise<CheckReport> {
  const { report } = await askGroup(invocation, { kind: 'check' });
  const { context } = invocation;
  const hasStandbys = allChecksOf(report).some(({ id }) => id === 'standbyNameServer');
  if (context === null || !hasStandbys) return report;
  const { report: members } = await askGroup(invocation, { kind: 'members' });
  return { ...report, checks: [...report.checks, ...contextChecks(context, report, members)] };
}
