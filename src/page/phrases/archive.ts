import type { ARCHIVE } from '../../protocol/phrases/archive.ts';

export const archiveZh: Readonly<Record<keyof typeof ARCHIVE, string>> = {
  archiveLag: '{url} 落后 {seconds} 秒、{entries} 条日志',
  archiverSilent: '{url} 的归档进程已有 {seconds} 秒没有报告；{entries} 条日志等待归档',
  archiveKeepsUp: '落后不超过 {seconds} 秒',
  startArchiver:
    '请启动 mq-raft archive run，或查看它的日志。在此之前消息不会过期，磁盘会被写满（docs/operations/archive.md）',
};
