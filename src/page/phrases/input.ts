/** Chinese for what is wrong with a day, a field or the value of a setting. */
import type { INPUT } from '../../protocol/phrases/input.ts';

export const inputZh: Readonly<Record<keyof typeof INPUT, string>> = {
  dayUnreadable: '请写成 2026-11-20、2026年11月20日、今天或昨天',
  dayHasTime: '其中含有时刻，而一天是从零点到零点',
  dayWithoutYear: '缺少四位数的年份；请写成 2026-11-20、2026年11月20日、今天或昨天',
  dayAmbiguous: '它可能指 {one} 或 {other}；请写出其中之一',
  noSuchDay: '不存在这一天',
  fieldInvalid: '{field} 缺失或无效',
  fieldTooLarge: '{field} 超过上限 {max}',
  fieldTooSmall: '{field} 低于下限 {min}',
  mustBe: '须为：<form>',
  mustBeNumber: '须为数字<unit>',
  mustBeWhole: '须为整数<unit>',
  ofUnit: '（单位：{unit}）',
  mustNotBeNegative: '不能为负数',
  mustBeAtLeast: '不能小于 {min}',
  mustBeAtMost: '不能大于 {max}',
  propertyNamesForm: 'none，或以逗号分隔、不含空格的名称，最多 {lengthMax} 个字符，名称可以 * 结尾',
  delayLevelsForm: '最多 {countMax} 个时长，例如 30s 5m 2h 7d，以单个空格分隔，每个不超过十年',
  nameServersForm: 'CLUSTER=HOST:PORT/REGION,... 或 own',
  archiveUrlForm: 's3://BUCKET/PREFIX 或绝对路径（末尾不带斜杠），或 off',
  timeZoneForm: 'UTC 或时区，例如 Europe/Berlin、Asia/Shanghai',
  issuerForm: '签发方的 https URL，不含 /.well-known/（http 仅限本机），或 off',
  clientIdForm: '不含空格的客户端 ID',
  claimForm: '不含空格的声明名称',
  mappedUsersForm: 'none，或以逗号分隔的 VALUE=USER，最多 {lengthMax} 个字符',
};
