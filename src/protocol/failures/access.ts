/** Failures of users, rules, quotas and the page. reasons.ts explains the form. */
export const ACCESS = {
  secretNeeded: ['badRequest', 'User "{user}" is new and needs a secret.'],
  tokenValidity: ['badRequest', 'A token must expire within 366 days.'],
  secretUndecryptable: [
    'unsupported',
    'The leader cannot decrypt the secret of "{user}": check its access-key-file.',
  ],
  tooManyRules: [
    'badRequest',
    'User "{user}" would have {count} rules; the limit is {countMax}. Use a prefix, as in pay*.',
  ],
  newSecretNeeded: ['badRequest', 'To keep the old secret, give a new one.'],
  oldSecretValidity: ['badRequest', 'An old secret must expire within 366 days.'],
  tooManyOldSecrets: [
    'badRequest',
    'User "{user}" has {count} old secrets that are still valid, which is the limit. Revoke them with: mq-raft user set {user} --revoke-old',
  ],
  secretLength: [
    'badRequest',
    'The secret has {length} characters; {lengthMin} to {lengthMax} are allowed.',
  ],
  noClusterKey: [
    'unsupported',
    'The nodes have no cluster key for encrypting secrets. Create one with `openssl rand -hex 32`, give it to each node, and set access-key-file.',
  ],
  tooManyUsers: ['forbidden', 'There are {count} users, which is the limit. Delete some.'],
  lastSuperUser: [
    'forbidden',
    'User {user} is the last enabled super user. Add or enable another one first.',
  ],
  ruleWithoutAction: ['badRequest', 'The rule has no action. Valid actions are {actions}.'],
  ruleSource: [
    'badRequest',
    '"{source}" is neither an address nor a network. Write 10.0.0.7 or 10.0.0.0/8.',
  ],
  tooManySources: [
    'badRequest',
    'The rule has {count} sources; the limit is {countMax}. Use networks.',
  ],
  ruleCluster: ['badRequest', 'This is the cluster "{cluster}". Write * or its name.'],
  rulePattern: [
    'badRequest',
    '"{pattern}" is not a valid <resource> name. Write a name, a prefix such as pay*, or * for all.',
  ],
  denialOfReservedTopic: [
    'badRequest',
    'A rule on topic "{pattern}" would deny nothing: retries and dead letters go by the rules of their consumer group, lite topics by those of their topic. Deny that instead.',
  ],
  denialOfMappedAddress: [
    'badRequest',
    '"{source}" would deny nothing: IPv4 clients go by their IPv4 address. Write it as 10.0.0.7.',
  ],
  userName: [
    'badRequest',
    '"{user}" cannot be the name of a user: 1 to {lengthMax} letters, digits, "_", "-", "." and "@" are allowed.',
  ],
  noSuchUser: ['badRequest', 'There is no user "{user}". Create it with: mq-raft user add {user}'],
  quotasPerRequest: [
    'badRequest',
    'The request has {count} quotas; the limit is {countMax}. Split it into smaller requests.',
  ],
  tooManyQuotas: [
    'badRequest',
    'There can be at most {countMax} quotas. Replace some by a default, with the name *.',
  ],
  groupQuotaOnSends: [
    'badRequest',
    'A consumer group does not send. Set {measure} for a user or a topic.',
  ],
  userExists: ['badRequest', 'User {user} exists already.'],
  usersHidden: ['forbidden', "Users are shown to super users, and on the broker's machine."],
  messageGone: ['badRequest', 'Message {messageId} is no longer stored.'],
  searchesBusy: ['busy', 'Other searches are running on this node. Try again.'],
  notWholeNumber: ['badRequest', '"{text}" is not an integer.'],
  auditHidden: [
    'forbidden',
    "The audit trail is shown to super users, and on the broker's machine.",
  ],
  certificateInUse: [
    'badRequest',
    '{holder} uses this certificate. Give that server a new one first, or remove it.',
  ],
  tooManyRevoked: [
    'badRequest',
    '{count} certificates are revoked, which is the limit. Replace the authority with: mq-raft cert rotate',
  ],
  nodeSignIn: ['forbidden', 'Nodes cannot sign in.'],
  noUsersYet: [
    'unauthenticated',
    'This broker group has no users yet. An added broker group copies them once all its nodes run; a new cluster needs `mq-raft user add`.',
  ],
  userDisabled: ['unauthenticated', 'User "{user}" is disabled or does not exist.'],
  secretChanged: ['unauthenticated', 'The secret of user "{user}" has changed.'],
  tokenExpired: ['unauthenticated', 'The token expired at {time}.'],
  signInExpired: ['unauthenticated', 'The sign-in expired at {time}. Sign in again: mq-raft login'],
  noProvider: [
    'unsupported',
    'This cluster has no identity provider. A super user names one in the setting oidc-issuer: see docs/access.md.',
  ],
  providerUnavailable: [
    'timeout',
    'The node cannot use the identity provider {issuer}: {why}. Local users still work.',
  ],
  signInRefused: ['unauthenticated', 'This is not a valid sign-in at {issuer}: {why}.'],
  claimMissing: [
    'forbidden',
    'The ID token of "{person}" has no value for "{claim}". Let the provider add that claim, or change the setting oidc-claim.',
  ],
  personUnmapped: [
    'forbidden',
    '"{person}" has no access: the setting oidc-users lists none of this person\'s "{claim}".',
  ],
  personWithoutUser: [
    'forbidden',
    '"{person}" has no access: user "{user}" is disabled or does not exist.',
  ],
  superUserNeeded: ['forbidden', 'User "{user}" is not a super user, which this request requires.'],
  auditUnreadable: ['internal', 'Cannot read the audit trail: {why}'],
  quotaConnections: [
    'quotaExceeded',
    'Quota exceeded: <scope> "{name}" is limited to {limit} connections per node. Retry when one has closed.',
  ],
  quotaRate: [
    'quotaExceeded',
    'Quota exceeded: <scope> "{name}" is limited to {limit} {measure} per second. Retry in {waitMs} ms.',
  ],
  /** The users and rules that the request met are outdated, or not known to be current. Nothing was done. */
  staleRules: ['timeout', '<why>'],
  nodeNotCurrent: [
    'timeout',
    'This node is catching up or has no leader, so it does not know that its users and rules are current. Try again, or ask another node.',
  ],
  catalogueNotCurrent: [
    'timeout',
    'The catalogue does not answer, so this broker group does not know that its users and rules are current. Try again; if its broker group is gone for good, see `mq-raft cluster declare-lost`.',
  ],
  refusedByStaleRules: ['timeout', '<doubt> According to its copy: <refusal>'],
  rightsChanged: [
    'timeout',
    'The rights of user "{user}" have changed since the request was authorized. Try again.',
  ],
  rulesJustConfirmed: [
    'timeout',
    'This node has only now confirmed its users and rules. Send the message again.',
  ],
  noNodeCertificate: [
    'unauthenticated',
    'Nodes must present a node certificate from a trusted authority (tls-client-auth: nodes).',
  ],
  unsigned: [
    'unauthenticated',
    'Authentication is required: give your client an access key (a user name) and its secret.',
  ],
  keyRetired: [
    'unauthenticated',
    'The cluster key was rotated, and credentials that rest on the old one have ended.',
  ],
  otherClusterKey: ['unauthenticated', 'The caller has a different cluster key from this node.'],
  wrongSecret: ['unauthenticated', 'There is no user "{user}" with this secret.'],
  tokenInvalid: ['unauthenticated', 'The token is invalid or has been revoked.'],
  remoteAdministration: [
    'forbidden',
    "Administration from {from} is refused: run it on the broker's machine, add the address to the broker's admin-from setting, or use access control (docs/access.md).",
  ],
  remoteAdministrationUnidentified: [
    'forbidden',
    "Administration from {from} is refused: run it on the broker's machine, add the address to the broker's admin-from setting, or use access control (docs/access.md). <why>",
  ],
  deniedOnCluster: [
    'forbidden',
    'User "{user}" may not <actions> on the cluster. Why: mq-raft acl explain --user {user} --cluster --action {action}',
  ],
  deniedOnTopic: [
    'forbidden',
    'User "{user}" may not <actions> on topic "{name}". Why: mq-raft acl explain --user {user} --topic {name} --action {action}',
  ],
  deniedOnGroup: [
    'forbidden',
    'User "{user}" may not <actions> on consumer group "{name}". Why: mq-raft acl explain --user {user} --group {name} --action {action}',
  ],
  pageHostUnknown: [
    'forbidden',
    'This node is not known as {host}: open the page by the address that the node advertises, or by its IP address.',
  ],
  pageOtherSite: ['forbidden', 'Cross-origin requests are refused.'],
  pageChangeRemote: [
    'forbidden',
    'Changes are made on the machine of the broker: open the page there, or sign in as a super user.',
  ],
  pageOutdated: ['forbidden', 'The node has restarted since this page was loaded. Reload it.'],
  noSuchQuestion: ['badRequest', 'Unknown query {name}'],
  noSuchChange: ['badRequest', 'Unknown change {name}'],
  changeTooLarge: [
    'badRequest',
    'What you entered is too long: a request of the page holds {size}.',
  ],
  testBodyLong: [
    'badRequest',
    'A test message holds at most {lengthMax} characters. Send a larger one with `mq-raft send`.',
  ],
  changeNotObject: ['badRequest', 'The request body must be a JSON object'],
  formInvalid: ['badRequest', 'The request is not valid: <problems>.'],
} as const;
