/** Several topics or groups in one request. Entries are applied in order; the first refusal ends the list. */
import { checkGroupName, checkTopicName } from '../../../common/names.ts';
import { OK } from '../answer.ts';
import type { Handler } from '../environment.ts';
import { numberIn, objects, parsed, text, texts } from '../json-body.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';
import { attributeListIn } from './attributes.ts';
import { putGroup } from './consumer-group-config.ts';
import { deleteAtMaster } from './master-only.ts';
import { putTopic } from './topic-admin.ts';

export const putTopics: Handler = async (request, peer, environment) => {
  for (const config of objects(parsed(request.body)['topicConfigList'], LIMITS.listLengthMax)) {
    const fields = new Map([['topic', text(config, 'topicName')]]);
    for (const name of ['readQueueNums', 'writeQueueNums', 'perm', 'topicSysFlag'])
      fields.set(name, String(numberIn(config, name)));
    fields.set('attributes', attributeListIn(config));
    await putTopic({ ...request, fields }, peer, environment);
  }
  return OK;
};

export const putGroups: Handler = async (request, peer, environment) => {
  for (const config of objects(parsed(request.body)['groupConfigList'], LIMITS.listLengthMax)) {
    await putGroup({ ...request, body: Buffer.from(JSON.stringify(config)) }, peer, environment);
  }
  return OK;
};

export const deleteTopics: Handler = async ({ body }, peer, environment) => {
  const topics = new Set(texts(parsed(body)['topicList'], LIMITS.listLengthMax));
  for (const topic of topics) checkTopicName(topic);
  for (const topic of topics)
    await deleteAtMaster({ kind: 'topicDelete', topic }, peer, environment);
  return OK;
};

export const deleteGroups: Handler = async ({ body }, peer, environment) => {
  const { cleanOffset, groupNameList } = parsed(body);
  const groups = new Set(texts(groupNameList, LIMITS.listLengthMax));
  const deletion = {
    kind: 'groupDelete',
    withOffsets: cleanOffset === true,
    withTopics: false,
  } as const;
  for (const group of groups) checkGroupName(group);
  for (const group of groups) await deleteAtMaster({ ...deletion, group }, peer, environment);
  return OK;
};
