/** Texts for signing in and the audit view, in both languages. */
export const accessEn = {
  account: {
    signIn: 'Sign in',
    signOut: 'Sign out',
    singleSignOn: 'Use single sign-on',
    orLocally: 'Or sign in as a local user:',
    user: 'User (access key)',
    secret: 'Secret or token',
    failed: 'Sign-in failed.',
    tokenHint: 'A token needs no user name. Create one with',
    unencrypted:
      'This connection is not encrypted. Open the same address with https:// to protect your secret.',
    readOnly: 'Read-only. Changes require a super user.',
  },
  audit: {
    intro: 'Changes and refused requests on all nodes, newest first.',
    off: 'Access control is off, so only refusals are recorded. Set access-mode to record changes too. Membership changes are listed under Operations.',
    find: 'User, address, request or name',
    show: 'Show',
    all: 'Everything',
    kinds: { operated: 'Operations', refused: 'Refused', tolerated: 'Would be refused' },
    done: 'Done',
    anonymous: 'anonymous',
    empty: 'No matching records.',
    incomplete: (node: string) => `Records from ${node} are missing:`,
    older: 'For older records, run this on each node:',
  },
};

export const accessZh: typeof accessEn = {
  account: {
    signIn: '登录',
    signOut: '退出登录',
    singleSignOn: '使用单点登录',
    orLocally: '或以本地用户登录：',
    user: '用户名（AccessKey）',
    secret: '密钥或令牌',
    failed: '登录失败。',
    tokenHint: '使用令牌时无需填写用户名。生成令牌：',
    unencrypted: '当前连接未加密。请改用 https:// 打开同一地址，以免密钥泄露。',
    readOnly: '当前为只读。变更需要超级用户权限。',
  },
  audit: {
    intro: '所有节点上的变更和被拒绝的请求，按时间倒序排列。',
    off: '访问控制未开启，只记录被拒绝的请求。设置 access-mode 后也会记录变更。成员变更见“运维”。',
    find: '用户、地址、请求或名称',
    show: '显示',
    all: '全部',
    kinds: { operated: '操作', refused: '已拒绝', tolerated: '强制模式下将被拒绝' },
    done: '已完成',
    anonymous: '匿名',
    empty: '没有符合条件的记录。',
    incomplete: (node) => `缺少 ${node} 的记录：`,
    older: '如需更早的记录，请在各节点上运行：',
  },
};
