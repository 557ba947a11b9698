/** Checks that this command line can still find the standbys after the loss of a region. Only it knows its name servers. */
import type { Check } from '../../protocol/admin/admin-plan.ts';
import type { CheckReport, MembersReport } from '../../protocol/admin/admin-report.ts';
import { regionsOfNameServer } from '../../protocol/name-server-list.ts';
import { shellWord } from '../invocation/command-words.ts';
import type { Context } from '../invocation/contexts.ts';

/** One check for each region that has standbys and a name server. */
export function contextChecks(
  context: Context,
  report: CheckReport,
  { members }: MembersReport,
): readonly Check[] {
  const places = report.members.flatMap(({ health }) => health?.nameServers?.all ?? []);
  const regions = new Set(members.flatMap(({ isStandby, region }) => (isStandby && region) || []));
  return [...regions].flatMap((region): Check | [] => {
    const there = new Set(
      context.kind === 'endpoints'
        ? members.filter((each) => each.region === region).map(({ raftAddress }) => raftAddress)
        : places
            .filter((at) => regionsOfNameServer(at, members).includes(region))
            .map(({ address }) => address),
    );
    if (there.size === 0) return [];
    const known = context.addresses.filter((address) => there.has(address));
    const all = shellWord([...context.addresses, ...there].join());
    return {
      id: 'contextNameServer',
      verdict: known.length > 0 ? 'ok' : 'failed',
      subject: null,
      observed: `context ${context.name} has ${known.join(', ') || 'no address'} in ${region}`,
      limit: `one of ${[...there].join(', ')}`,
      remedy:
        known.length > 0
          ? ''
          : `run mq-raft cluster apply, or give the context ${all} with mq-raft context add`,
    };
  });
}
