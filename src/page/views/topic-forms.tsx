/** Creating a topic, changing what it keeps, and sending a message to it. */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { TopicDescription } from '../../protocol/broker-api.ts';
import { MESSAGE_TYPES } from '../../protocol/message/message-types.ts';
import { Confirmation, useAct } from '../act.tsx';
import { useAnswer } from '../ask.ts';
import { CheckField, ChoiceField, TextField, wordsIn } from '../fields.tsx';
import { newId } from '../format.ts';
import { useWords } from '../language.ts';
import { linkTo } from '../place.ts';
import { QuantityField, quantityOf } from '../quantity-fields.tsx';
import { useExpiry } from './topic-changes.tsx';
import { useTopicSettings } from './topic-settings.tsx';

/** The number of broker groups hardly changes while a form is open. */
const PERIOD_MS = 60_000;

export function CreateTopic({ onClose }: { readonly onClose: () => void }): VNode {
  const { topics } = useWords();
  const act = useAct();
  const isSeveral = (useAnswer('overview', {}, PERIOD_MS).answer?.groups.length ?? 0) > 1;
  const [name, setName] = useState('');
  const [queues, setQueues] = useState('');
  const [type, setType] = useState('');
  const [isFixed, setFixed] = useState(false);
  const { edited, fields } = useTopicSettings({});
  // A period for keys makes the topic fixed.
  const maySpread = isSeveral && !edited.onceMs;
  const create = async (): Promise<void> => {
    const topic = name.trim();
    const messageTypes = Object.entries(MESSAGE_TYPES).flatMap(([each, number]) =>
      each === type ? number : [],
    );
    const order = {
      topic,
      ...(queues.trim() !== '' && { queueCount: quantityOf('count', queues) }),
      messageTypes,
      isFixed,
      ...edited,
    };
    if ((await act.make('topicCreate', order)) !== null) location.hash = linkTo('topics', topic);
  };
  return (
    <Confirmation
      title={topics.create}
      act={act}
      run={topics.createRun}
      onRun={() => void create()}
      onClose={onClose}
    >
      <div class="fields">
        <TextField label={topics.name} value={name} onChange={setName} isRequired isWide />
        <QuantityField
          kind="count"
          example={topics.usualQueues}
          label={topics.queueCount(maySpread && !isFixed)}
          value={queues}
          onChange={setQueues}
        />
        <ChoiceField<string>
          label={topics.accepts}
          choices={{ '': topics.everyType, ...topics.types }}
          value={type}
          onChange={setType}
        />
        {fields}
        {maySpread && <CheckField label={topics.isFixed} value={isFixed} onChange={setFixed} />}
      </div>
    </Confirmation>
  );
}

export function KeepUnconsumed({
  isKept,
  onClose,
  topic: described,
}: {
  readonly topic: TopicDescription;
  readonly isKept: boolean;
  readonly onClose: () => void;
}): VNode {
  const { accounting } = useWords();
  const act = useAct();
  // The dialog keeps the action that it first offered, whatever a later answer says.
  const [keepsUnconsumed] = useState(!isKept);
  const { topic } = described;
  const { plan, shown } = useExpiry(described, { keepsUnconsumed });
  const run = async (): Promise<void> => {
    if ((await act.make('topicKeep', { topic, keepsUnconsumed, ...plan })) !== null) onClose();
  };
  const title = keepsUnconsumed ? accounting.keep : accounting.release;
  return (
    <Confirmation
      title={`${title}: ${topic}`}
      act={act}
      run={title}
      isDanger={!keepsUnconsumed}
      word={keepsUnconsumed ? null : topic}
      onRun={plan && (() => void run())}
      onClose={onClose}
    >
      <p>{keepsUnconsumed ? accounting.keepPlan : accounting.releasePlan}</p>
      {shown}
    </Confirmation>
  );
}

const newIdentity = () => ({ messageId: newId(), bornAtMs: Date.now() });

interface SendProps {
  readonly topic: Pick<TopicDescription, 'topic' | 'onceMs'>;
  readonly onClose: () => void;
}

const NO_DRAFT = { body: '', tag: '', keys: '', messageGroup: '', onceKey: '' };

export function SendTest({ onClose, topic: { topic, onceMs } }: SendProps): VNode {
  const { messages, topics } = useWords();
  const act = useAct();
  const [draft, setDraft] = useState(NO_DRAFT);
  // Kept until the message is stored or edited, so that another click after a lost answer stores no second copy.
  const [identity, setIdentity] = useState<ReturnType<typeof newIdentity> | null>(null);
  const [sentId, setSentId] = useState<string | null>(null);
  const edit = (name: keyof typeof draft) => (value: string) => {
    setDraft((before) => ({ ...before, [name]: value }));
    setIdentity(null);
  };
  const send = async (): Promise<void> => {
    const sending = identity ?? newIdentity();
    setIdentity(sending);
    setSentId(null);
    const sent = await act.make('send', { topic, ...draft, ...sending, keys: wordsIn(draft.keys) });
    if (sent === null) return;
    setSentId(sent.messageId);
    setIdentity(null);
  };
  return (
    <Confirmation
      title={topics.send}
      act={act}
      run={topics.sendRun}
      isDone={sentId !== null}
      onRun={() => void send()}
      onClose={onClose}
    >
      <p>{topics.sendIntro}</p>
      <div class="fields">
        <label class="wide">
          {messages.body}
          <textarea
            rows={6}
            required
            spellcheck={false}
            value={draft.body}
            onInput={(event) => edit('body')(event.currentTarget.value)}
          />
        </label>
        {onceMs !== undefined && (
          <TextField label="ONCE_KEY" value={draft.onceKey} onChange={edit('onceKey')} isRequired />
        )}
        {(['tag', 'keys', 'messageGroup'] as const).map((name) => (
          <TextField
            key={name}
            label={topics.optional(messages[name])}
            value={draft[name]}
            onChange={edit(name)}
          />
        ))}
      </div>
      {sentId !== null && (
        <p class="notice good" role="status">
          {topics.sent} <a href={linkTo('messages', '', { id: sentId })}>{sentId}</a>
        </p>
      )}
    </Confirmation>
  );
}
