/** Several topics or groups in one request. Entries are applied in order; the first refusal ends the list. */
import { OK } from '../answer.ts';
import type { Handler } from '../environment.ts';
import { numberIn, objects, parsed, text } from '../json-body.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';
import { attributeListIn } from './attributes.ts';
import { putGroup } from './consumer-group-config.ts';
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
