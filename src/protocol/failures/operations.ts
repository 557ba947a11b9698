/** Failures of changes of a broker group. reasons.ts explains the form. */
export const OPERATIONS = {
  sitePolicy: ['badRequest', 'Cannot set this policy: <problem>.'],
  siteName: ['badRequest', 'Name a region or a zone, with 1 to 64 of A-Z a-z 0-9 _ -.'],
  restartByClient: [
    'badRequest',
    'The client carries out a rolling restart node by node: ask for its plan with dryRun.',
  ],
  noOtherLeader: ['busy', 'No other voter can lead now. Try again.'],
  restartPlanOnly: ['badRequest', 'A rolling restart has a plan only.'],
  actorLength: [
    'badRequest',
    'The name of the actor has {length} characters; 1 to {lengthMax} are allowed. It is recorded in the audit trail.',
  ],
  nodeNameReserved: ['badRequest', '{nodeId} is a reserved name.'],
  nodeCount: ['badRequest', '{change} names {count} nodes; 1 to {countMax} are needed.'],
  notMember: ['badRequest', '{nodeId} is not a member of this broker group.'],
  otherAnswer: ['internal', '{nodeId} sent an unexpected response.'],
  workUnknown: ['timeout', '<why>. Whether it has begun is unknown.'],
  siteChangeUncommitted: [
    'timeout',
    'Config #{index} was not committed within {timeoutMs} ms. Whether it will be is unknown: repeat the request.',
  ],
  membershipUncommitted: [
    'timeout',
    'Config #{index} was not committed within {timeoutMs} ms. Whether it will be is unknown: check the members, and repeat the request.',
  ],
  transferTimedOut: [
    'timeout',
    '{nodeId} did not take over within an election timeout, so this node still leads. Try again, or choose another one.',
  ],
  transferRefused: ['busy', 'Leadership cannot go to {nodeId} now: {why}. Try again.'],
  unexpectedAnswer: ['internal', 'The broker group answered {answer} to {request}'],
  regionName: ['badRequest', 'A region name must have 1 to 64 letters, digits, "_" or "-".'],
  noLeaderInTerm: ['timeout', 'No node leads in term {term}.'],
  joinByProcess: ['badRequest', 'Only the new node itself can request to join.'],
  snapshotsOff: ['unsupported', 'This node keeps its whole log and takes no snapshots.'],
  snapshotFailed: ['internal', 'No snapshot was taken: {why}.'],
  scrubbingOff: ['unsupported', 'Scrubbing is switched off in the settings of this node.'],
  notAmongMembers: [
    'badRequest',
    '{nodeId} is not a member of this broker group. Its members are {members}.',
  ],
  adminCallsBusy: ['busy', '{count} admin calls are in progress. Try again.'],
  changeInterrupted: [
    'timeout',
    'The request was interrupted, and the members have changed meanwhile. Whether it changed them is unknown: `mq-raft status` shows them.',
  ],
  noMajority: ['timeout', 'The broker group has no leader: no majority answers.'],
  leaderSilent: ['timeout', '{leader} did not answer.'],
  questionTimedOut: ['timeout', '<why> Use a stale read to see what one node knows.'],
  changeTimedOut: [
    'timeout',
    '<why> Whether anything was changed is unknown: repeat the request to resume it.',
  ],
  noCatalogueToServe: [
    'busy',
    'Broker group {brokerGroup} <cause>, and cannot serve the catalogue until you run: {command} --broker-group {brokerGroup}',
  ],
  twoCatalogues: [
    'forbidden',
    'The cluster has two catalogues, in {kept} and {other}, and takes no changes. To keep the first, run `mq-raft catalogue rejoin {other}`, then the same for each broker group that followed it.',
  ],
  awaitsCatalogue: [
    'busy',
    'Broker group {brokerGroup} <cause>, and stores nothing until it has the present catalogue. Run: {command}',
  ],
  noOtherBrokerGroup: ['badRequest', 'There is no other broker group {brokerGroup}.'],
  catalogueIncomplete: [
    'busy',
    'Broker group {brokerGroup} is new, and serves once it has the catalogue from {home}.',
  ],
  catalogueCopyFailing: [
    'busy',
    'Broker group {brokerGroup} is new, and serves once it has the catalogue from {home}. <why>',
  ],
  noCatalogueYet: ['busy', 'The cluster has no catalogue yet: <why>.'],
  awaitsRejoin: ['busy', 'This broker group <cause>, and waits for `{command}`.'],
  catalogueNotJoined: ['busy', 'Broker group {brokerGroup} has not joined a catalogue yet.'],
  catalogueLost: [
    'busy',
    'The catalogue was lost with {home}, and no other broker group has it yet. Repeat: mq-raft cluster declare-lost {home}',
  ],
  formerNodeAnswered: ['busy', 'A former node of {brokerGroup} has answered.'],
  catalogueParted: [
    'forbidden',
    'The catalogue in {home} lacks changes that {brokerGroup} has copied: it was restored or replaced. {brokerGroup} keeps what it has and copies nothing until: mq-raft catalogue rejoin {brokerGroup}',
  ],
  deletionNotCopied: [
    'timeout',
    'The deletion of topic "{topic}" is unfinished: broker group {brokerGroup} has not confirmed it, and will also delete what it stores under that name until it does. <why>',
  ],
  settingNotScoped: [
    'forbidden',
    'The request is for one broker group, and {key} has one value in all of them. To change it in all, run: mq-raft cluster settings set {key} {value}',
  ],
  noSuchSetting: ['badRequest', '"{key}" is not a cluster setting.'],
  settingNotPerTopic: ['badRequest', '{key} has one value for all topics.'],
  settingValue: ['badRequest', '{key} <problem>, not "{value}".'],
} as const;
