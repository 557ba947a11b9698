/** The settings that `topic create` and `topic set` were given. */
import type { TopicDescription } from '../../protocol/broker-api.ts';
import { mapAllTopicSettings, WORDED_TOPIC_SETTINGS } from '../../protocol/topic-settings.ts';
import { plural } from '../output/text.ts';
import type { SettingOptions } from './topic-options.ts';
import {
  liteExpiryText,
  permissionText,
  retentionText,
  settingText,
  typesText,
} from './topic-output.ts';

export interface SetOptions extends SettingOptions {
  readonly permission?: number;
  readonly queues?: number;
  readonly retention?: number;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly type?: readonly number[];
}

export type Settings = ReturnType<typeof settingsOf>;

/** Only the settings that were given. */
export function settingsOf(options: SetOptions) {
  const { permission, queues, type, retention } = options;
  return {
    ...(permission !== undefined && { permission }),
    ...(queues !== undefined && { queueCount: queues }),
    ...(retention !== undefined && { minRetentionMs: retention, maxRetentionMs: retention }),
    ...(type !== undefined && { messageTypes: type }),
    ...mapAllTopicSettings('name', {
      duration: ({ option }) => options[option],
      switch: ({ option }) => options[option],
    }),
  };
}

/** The topic's values of the given settings. */
export function settingsText(topic: TopicDescription, given: Settings): string {
  const hasRetention = 'minRetentionMs' in given || 'maxRetentionMs' in given;
  const isOverruled = topic.keepsUnconsumed === true && (hasRetention || 'liteExpiryMs' in given);
  const kept = retentionText(topic) ?? 'for the retention time of the broker';
  return [
    ...('permission' in given ? [`has permission ${permissionText(topic.permission)}`] : []),
    ...('queueCount' in given ? [`has ${plural(topic.queueCount, 'queue')}`] : []),
    ...(hasRetention ? [`keeps messages ${kept}`] : []),
    ...('messageTypes' in given ? [`accepts ${typesText(topic)}`] : []),
    ...('liteExpiryMs' in given ? [liteExpiryText(topic)] : []),
    ...WORDED_TOPIC_SETTINGS.filter(
      ({ name }) => name in given || (isOverruled && name === 'keepsUnconsumed'),
    ).map((each) => settingText(topic, each)),
  ].join(', ');
}
