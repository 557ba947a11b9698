/** Words a failure or a phrase by its reason and values, so that the server's wording does not matter. English shows the message itself. */
import type { FailureReason } from '../protocol/failure-reason.ts';
import { type JOINTS, type NodeState, quotedReason, VALUE } from '../protocol/failures/reasons.ts';
import { WORDINGS } from './reasons/wordings.ts';

/** `message` is the node's report of its progress or its settings. */
const NODE_STATES: Readonly<Record<NodeState, string>> = {
  starting: '节点正在启动：{message}',
  underRepair: '节点正在修复日志：{message}',
  servesNobody: '该节点不满足其组的安全要求，不提供服务：{message}',
  failedOver: '该组已在没有本节点的情况下完成站点故障转移。',
};

const SEPARATORS: Readonly<Record<keyof typeof JOINTS, string>> = {
  clauses: '；',
  items: '，',
  sentences: '。',
  paragraph: '',
  alternatives: ' 或 ',
  conjunction: '、',
  ranking: '，其次 ',
};

const CHINESE = new Map(Object.entries({ ...WORDINGS, ...NODE_STATES }));
const LISTS = new Map(Object.entries(SEPARATORS));

/** null: another version sent the reason, which is unknown here or lacks a value. */
export function reasonZh(reason: FailureReason, message: string): string | null {
  const wording = CHINESE.get(reason.code) ?? listWording(reason);
  if (wording === undefined) return null;
  const values: FailureReason['values'] = { message, ...reason.values };
  let isComplete = true;
  const text = wording.replace(VALUE, (_, plain?: string, nested = '') => {
    const value = values[plain ?? nested];
    isComplete &&= value !== undefined;
    if (plain !== undefined || value === undefined) return value ?? '';
    const quoted = quotedReason(reason, nested);
    return (quoted && reasonZh(quoted, value)) ?? value;
  });
  if (!isComplete) return null;
  const { fromGroup } = values;
  return fromGroup === undefined ? text : `Broker 组 ${fromGroup}：${text}`;
}

/** The wording of a list, such as `<0>；<1>`; undefined if the reason is not a list. */
function listWording({ code, values }: FailureReason): string | undefined {
  const separator = LISTS.get(code);
  const places = Object.keys(values).filter((name) => /^\d+$/.test(name));
  return separator === undefined ? undefined : places.map((at) => `<${at}>`).join(separator);
}
