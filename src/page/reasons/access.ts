/** Chinese for failures of users, rules, quotas and the page. wordings.ts explains the form. */
import type { ACCESS } from '../../protocol/failures/access.ts';

export const accessZh: Readonly<Record<keyof typeof ACCESS, string>> = {
  secretNeeded: '用户“{user}”是新用户，需要密钥。',
  tokenValidity: '令牌须在 366 天内过期。',
  secretUndecryptable: 'Leader 无法解密“{user}”的密钥：请检查其 access-key-file。',
  tooManyRules: '用户“{user}”将有 {count} 条规则，上限为 {countMax} 条。请使用前缀，例如 pay*。',
  newSecretNeeded: '要保留旧密钥，须提供新密钥。',
  oldSecretValidity: '旧密钥须在 366 天内过期。',
  tooManyOldSecrets:
    '用户“{user}”已有 {count} 个仍有效的旧密钥，达到上限。使其失效：mq-raft user set {user} --revoke-old',
  secretLength: '密钥有 {length} 个字符；允许 {lengthMin} 至 {lengthMax} 个。',
  noClusterKey:
    '节点没有用于加密用户密钥的集群密钥。请用 `openssl rand -hex 32` 生成一个，分发给每个节点，并设置 access-key-file。',
  tooManyUsers: '已有 {count} 个用户，达到上限。请删除一些。',
  lastSuperUser: '{user} 是最后一个已启用的超级用户。请先添加或启用另一个。',
  ruleWithoutAction: '规则没有指定操作。可选：{actions}。',
  ruleSource: '“{source}”既不是地址也不是网段。请写成 10.0.0.7 或 10.0.0.0/8。',
  tooManySources: '规则有 {count} 个来源，上限为 {countMax} 个。请使用网段。',
  ruleCluster: '本集群是“{cluster}”。请填写 * 或其名称。',
  rulePattern:
    '“{pattern}”不是有效的<resource>名称。请填写名称、pay* 这样的前缀，或用 * 表示全部。',
  denialOfReservedTopic:
    '针对主题“{pattern}”的拒绝规则不会生效：重试和死信遵循其消费者组的规则，轻量主题遵循其父主题的规则。请改为拒绝后者。',
  denialOfMappedAddress:
    '“{source}”不会拒绝任何请求：IPv4 客户端按 IPv4 地址匹配。请写成 10.0.0.7。',
  userName: '“{user}”不能作为用户名：允许 1 至 {lengthMax} 个字母、数字、“_”、“-”、“.”和“@”。',
  noSuchUser: '用户“{user}”不存在。创建用户：mq-raft user add {user}',
  quotasPerRequest: '请求包含 {count} 个配额，上限为 {countMax} 个。请分批发送。',
  tooManyQuotas: '配额最多 {countMax} 个。请用名称为 * 的默认配额替代一部分。',
  groupQuotaOnSends: '消费者组不发送消息。请为用户或主题设置 {measure}。',
  userExists: '用户 {user} 已存在。',
  usersHidden: '只有超级用户，或在 Broker 所在的机器上，才能查看用户。',
  messageGone: '消息 {messageId} 已不在存储中。',
  searchesBusy: '该节点正在执行其他搜索。请重试。',
  notWholeNumber: '“{text}”不是整数。',
  auditHidden: '只有超级用户，或在 Broker 所在的机器上，才能查看审计记录。',
  certificateInUse: '{holder} 正在使用此证书。请先为该服务器更换证书，或将其移除。',
  tooManyRevoked: '已吊销 {count} 个证书，达到上限。请更换证书颁发机构：mq-raft cert rotate',
  nodeSignIn: '节点不能登录。',
  noUsersYet:
    '此 Broker 组还没有用户。新增的 Broker 组会在所有节点启动后复制用户；新集群需要运行 `mq-raft user add`。',
  userDisabled: '用户“{user}”已禁用或不存在。',
  secretChanged: '用户“{user}”的密钥已更换。',
  tokenExpired: '令牌已于 {time} 过期。',
  signInExpired: '登录已于 {time} 过期。请重新登录：mq-raft login',
  noProvider: '此集群没有身份提供方。超级用户可通过设置 oidc-issuer 指定：见 docs/access.md。',
  providerUnavailable: '节点无法使用身份提供方 {issuer}：{why}。本地用户仍可登录。',
  signInRefused: '这不是 {issuer} 的有效登录：{why}。',
  claimMissing:
    '“{person}”的 ID 令牌中没有“{claim}”的值。请让身份提供方添加该声明，或修改设置 oidc-claim。',
  personUnmapped: '“{person}”无权访问：设置 oidc-users 未列出此人的任何“{claim}”。',
  personWithoutUser: '“{person}”无权访问：用户“{user}”已禁用或不存在。',
  superUserNeeded: '用户“{user}”不是超级用户，只有超级用户可以执行此操作。',
  auditUnreadable: '无法读取审计记录：{why}',
  quotaConnections:
    '已超出配额：<scope>“{name}”在每个节点上最多 {limit} 个连接。请在有连接关闭后重试。',
  quotaRate:
    '已超出配额：<scope>“{name}”的 {measure} 限制为每秒 {limit}。请在 {waitMs} 毫秒后重试。',
  staleRules: '<why>',
  nodeNotCurrent:
    '此节点正在追赶日志或没有 Leader，无法确认其用户和规则是最新的。请重试，或改用其他节点。',
  catalogueNotCurrent:
    '目录没有应答，此 Broker 组无法确认其用户和规则是最新的。请重试；若目录所在的组已永久丢失，请参阅 `mq-raft cluster declare-lost`。',
  refusedByStaleRules: '<doubt>按其现有的用户和规则：<refusal>',
  rightsChanged: '用户“{user}”的权限在请求获得授权后已变更。请重试。',
  rulesJustConfirmed: '此节点刚刚确认其用户和规则。请重新发送消息。',
  noNodeCertificate: '节点须出示由受信任机构签发的节点证书（tls-client-auth: nodes）。',
  unsigned: '该集群要求身份验证：请为客户端配置 AccessKey（用户名）及其密钥。',
  keyRetired: '集群密钥已轮换，基于旧密钥的凭据已失效。',
  otherClusterKey: '调用方的集群密钥与本节点不同。',
  wrongSecret: '不存在使用该密钥的用户“{user}”。',
  tokenInvalid: '令牌无效或已被吊销。',
  remoteAdministration:
    '已拒绝来自 {from} 的管理请求：请在 Broker 所在的机器上执行，或将该地址加入 Broker 的 admin-from 设置，或使用访问控制（docs/access.md）。',
  remoteAdministrationUnidentified:
    '已拒绝来自 {from} 的管理请求：请在 Broker 所在的机器上执行，或将该地址加入 Broker 的 admin-from 设置，或使用访问控制（docs/access.md）。<why>',
  deniedOnCluster:
    '用户“{user}”无权对集群执行 <actions>。查看原因：mq-raft acl explain --user {user} --cluster --action {action}',
  deniedOnTopic:
    '用户“{user}”无权对主题“{name}”执行 <actions>。查看原因：mq-raft acl explain --user {user} --topic {name} --action {action}',
  deniedOnGroup:
    '用户“{user}”无权对消费者组“{name}”执行 <actions>。查看原因：mq-raft acl explain --user {user} --group {name} --action {action}',
  pageHostUnknown: '该节点的名称不是 {host}：请通过节点公布的地址或其 IP 地址打开页面。',
  pageOtherSite: '此接口仅供本节点的页面使用。',
  pageChangeRemote: '变更须在 Broker 所在的机器上进行：请在那里打开页面，或以超级用户身份登录。',
  pageOutdated: '页面加载后节点已重启。请刷新页面。',
  noSuchQuestion: '不存在查询 {name}',
  noSuchChange: '不存在变更 {name}',
  changeTooLarge: '输入的内容过长：页面的一个请求最多 {size}。',
  testBodyLong: '测试消息最多 {lengthMax} 个字符。更大的消息请用 `mq-raft send` 发送。',
  changeNotObject: '变更须是 JSON 对象',
  formInvalid: '请求无效：<problems>。',
};
