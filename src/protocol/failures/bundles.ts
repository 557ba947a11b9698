/** Failures of bundles. reasons.ts explains the form. */
export const BUNDLES = {
  /** The error has the class of the part's own refusal. */
  bundlePart: [
    'badRequest',
    'BUNDLE_PART {number} is refused, so nothing of the bundle was stored. <why>',
  ],
  bundleForm: [
    'badRequest',
    'A bundle topic takes one bundle at a time, without a delay, message group or priority of its own. Use sendAll, mq-raft send --atomic, or any producer.',
  ],
  bundleNotJson: [
    'messageCorrupted',
    'A bundle has one JSON object a line, and this is none: {why}',
  ],
  bundleNotExpanded: [
    'messageCorrupted',
    'The compressed body of the bundle is damaged, or too large when it is expanded.',
  ],
  bundleCount: ['messageCorrupted', 'A bundle has 1 to {partsMax} parts. Nothing was stored.'],
  bundlePartIncomplete: [
    'messageCorrupted',
    'A part is an object with "topic", and either "body" or "bodyBase64".',
  ],
  bundleMemberUnknown: ['messageCorrupted', '{name} is unknown. A part has only {known}.'],
  bundleMemberInvalid: ['messageCorrupted', '"{name}" is not valid. An example is {example}.'],
  bundlePartTopic: ['illegalTopic', 'Topic "{topic}" takes no parts of bundles.'],
  bundleKeyTwice: [
    'illegalKey',
    'An earlier part for this topic has the key "{key}" too. Give each its own key.',
  ],
  bundleKeyElsewhere: [
    'forbidden',
    'The keys of topic "{topic}" are in broker group {brokerGroup}. All topics of a bundle that have an idempotency window must be in one broker group. Use: mq-raft topic move',
  ],
  bundleNeedsPeriod: [
    'forbidden',
    'A bundle with a key needs a topic with an idempotency window, or it would be stored twice. Send it to one that was made with: mq-raft topic create {topic} --once 7d',
  ],
  bundleTopicShared: [
    'forbidden',
    'A transactional bundle needs a topic that only its application sends to, because any producer of the topic is asked about it. Make one with: mq-raft topic create %BUNDLE%NAME',
  ],
  bundleOnItsWay: [
    'timeout',
    'The bundle is stored, but broker group {brokerGroup} has not confirmed its parts yet. All of them will arrive.',
  ],
} as const;
