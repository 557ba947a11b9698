/** Chinese for the outcomes and the history of changes. chinese.ts explains the form. */
export const OUTCOMES = {
  '{} by {}': '{2} 的 {1}',
  'The client carries out a rolling restart node by node: ask for its plan with dryRun.':
    '滚动重启由客户端逐个节点执行：请用 dryRun 获取计划。',
  '{} has a new token': '{1} 已获得新令牌',
  'taken from {}': '接管自 <1>',
  'resumed: {}': '已恢复：<1>',
  'No other voter can lead now. Try again.': '目前没有其他投票成员可以担任 Leader。请重试。',
  '{} leads': '{1} 已是 Leader',
  '{} may lead again': '{1} 可以再次担任 Leader',
  'feature level {} is in force': '功能级别 {1} 已生效',
  'given up': '已放弃',
  '"{}" of {} is given up; what it did so far stays': '已放弃 {2} 的“{1}”；已完成的部分保持不变',
  'A rolling restart has a plan only.': '滚动重启只提供计划。',
  'the group requires {}': '该组要求 {1}',
  'allows {}': '已接受风险 {1}',
  'at {}': '地址 {1}',
  '{}: already so': '{1}：已是如此',
  'no client needs it': '已没有客户端需要它',
  '{} leads no more until undrain, and {}': '取消排空之前 {1} 不再担任 Leader，<2>',
  '{} leads no more; its clients renew their routes within 35 s':
    '{1} 不再担任 Leader；其客户端会在 35 秒内更新路由',
  '{} leads no more; {}, routes are renewed every 30 s':
    '{1} 不再担任 Leader；<2>，路由每 30 秒更新一次',
  'The name of the actor has {} characters, from 1 to {} are allowed. It is recorded in the audit trail.':
    '操作者名称有 {1} 个字符，允许 1 至 {2} 个。它会记入审计记录。',
  '{} is a reserved name.': '{1} 是保留名称。',
  'A region has {}.': '地域名称须为 <1>。',
  '{} names {} nodes, from 1 to {} are needed.': '{1} 指定了 {2} 个节点，须为 1 至 {3} 个。',
  'token issued': '已签发令牌',
  '{} is a learner; its process has not joined yet': '{1} 是 Learner；其进程尚未加入',
  '{} has joined but does not answer now': '{1} 已加入，但目前没有应答',
  '{} copies the log and lacks {} of it': '{1} 正在复制日志，还缺少 {2}',
  '{} is a voter': '{1} 是投票成员',
  ', asked by {}': '，由 {1} 发起',
  'region {} votes and leads{}': '地域 {1} 参与投票并担任 Leader<2>',
  'a voter': '投票成员',
  'not a member any more': '不再是成员',
  'not members any more': '不再是成员',
  '{} is not a member of this group.': '{1} 不是该组的成员。',
  '{} answered something else.': '{1} 的应答不符合预期。',
  '{}. Whether it has begun is unknown.': '<1>。无法确定是否已开始。',
  'Config #{} was not committed within {} ms. Whether it will be is unknown: repeat the request.':
    '配置 #{1} 未在 {2} 毫秒内提交，结果未知：请重新发起请求。',
  'to a leader zone': '移至优先的可用区',
  'Leadership cannot go to {} now: {}. Ask again.': '目前无法将 Leader 移交给 {1}：<2>。请重试。',
  'it answered something else': '应答不符合预期',
  '{} answers at its address': '在其地址上应答的是 {1}',
  '{} admin calls are in progress. Try again.': '已有 {1} 个管理请求正在处理。请重试。',
  'This node is shutting down. Ask another one.': '该节点正在关闭。请访问其他节点。',
  'The request was interrupted, and the members have changed meanwhile. Whether it changed them is unknown: `mq-raft status` shows them.':
    '请求被中断，且成员已发生变化。无法确定是否由该请求引起：请用 `mq-raft status` 查看。',
  'The group has no leader: no majority answers.': '该组没有 Leader：多数派没有应答。',
  '{} did not answer.': '{1} 没有应答。',
  '{} Use a stale read to see what one node knows.': '<1>可以用过期读查看单个节点所知的状态。',
  '{} Whether anything was changed is unknown: repeat the request to resume it.':
    '<1>无法确定是否已有变更：请重新发起请求以继续。',
  'Config #{} was not committed within {} ms. Whether it will be is unknown: check the members, and repeat the request.':
    '配置 #{1} 未在 {2} 毫秒内提交，结果未知：请检查成员，然后重新发起请求。',
  '{} did not take over within an election timeout, so this node still leads. Ask again, or choose another one.':
    '{1} 未在一个选举超时内接任，本节点仍是 Leader。请重试，或选择其他节点。',
};
