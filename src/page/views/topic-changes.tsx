/** Editing, purging and deleting a topic. */

import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { TopicDescription } from '../../protocol/broker-api.ts';
import { MESSAGE_TYPES } from '../../protocol/message/message-types.ts';
import type { WithIds } from '../../protocol/requests/item-ids.ts';
import { Confirmation, useAct } from '../act.tsx';
import type { GroupPurgePlan } from '../api-cluster.ts';
import { AskFailed, ask, type Live } from '../ask.ts';
import { CheckField, ChoiceField } from '../fields.tsx';
import { useWords } from '../language.ts';
import { Answered, Foreign } from '../parts.tsx';
import { linkTo } from '../place.ts';
import { durationInput, QuantityField, quantityOf } from '../quantity-fields.tsx';
import type { Words } from '../words.ts';
import { useTopicSettings } from './topic-settings.tsx';

interface Props {
  readonly topic: TopicDescription;
  readonly onClose: () => void;
}

/** Sends only what was edited, so that it does not undo another operator's change. */
export function EditTopic({ topic: current, onClose }: Props): VNode {
  const { common, topics } = useWords();
  const act = useAct();
  const { edited, fields, warning } = useTopicSettings(current);
  const [before] = useState({
    queues: '',
    type: '',
    permission: String(current.permission),
    min: durationInput(current.minRetentionMs),
    max: durationInput(current.maxRetentionMs),
  });
  const [draft, setDraft] = useState(before);
  const field = (name: keyof typeof before, label: string) => ({
    label,
    value: draft[name],
    onChange: (value: string) => setDraft((now) => ({ ...now, [name]: value })),
  });
  const isEdited = (name: keyof typeof before): boolean => draft[name] !== before[name];
  const [minMs, maxMs] = [quantityOf('duration', draft.min), quantityOf('duration', draft.max)];
  const keepsLess =
    (maxMs || Infinity) < (quantityOf('duration', before.max) || Infinity) ||
    minMs < quantityOf('duration', before.min);
  const warnings = keepsLess ? `${topics.keepsLess} ${warning}` : warning;
  const save = async (): Promise<void> => {
    const order = {
      topic: current.topic,
      messageTypes: isEdited('type')
        ? [Object.entries(MESSAGE_TYPES).find(([name]) => name === draft.type)?.[1] ?? 0]
        : [],
      ...(isEdited('queues') && { queueCount: quantityOf('count', draft.queues) }),
      ...(isEdited('permission') && { permission: Number(draft.permission) }),
      ...(isEdited('min') && { minRetentionMs: minMs }),
      ...(isEdited('max') && { maxRetentionMs: maxMs }),
    };
    if ((await act.make('topicEdit', { ...order, ...edited })) !== null) onClose();
  };
  return (
    <Confirmation
      title={`${topics.edit}: ${current.topic}`}
      act={act}
      run={common.save}
      isDanger={warnings !== ''}
      word={warnings !== '' || isEdited('queues') ? current.topic : null}
      onRun={() => void save()}
      onClose={onClose}
    >
      <div class="fields">
        <ChoiceField<string>
          choices={permissionChoices(topics)}
          {...field('permission', topics.permission)}
        />
        <ChoiceField<string>
          choices={{ '': topics.unchanged, all: topics.everyType, ...topics.types }}
          {...field('type', topics.accepts)}
        />
        <QuantityField kind="duration" {...field('min', topics.minRetention)} />
        <QuantityField kind="duration" {...field('max', topics.maxRetention)} />
        {!current.isFixed && (
          <QuantityField kind="count" {...field('queues', topics.raiseQueues)} />
        )}
        {fields}
      </div>
      {isEdited('queues') && <p class="notice warn">{topics.keysMove}</p>}
      {warnings !== '' && <p class="notice warn">{warnings}</p>}
    </Confirmation>
  );
}

function permissionChoices(topics: Words['topics']) {
  return { 6: topics.readAndWrite, 4: topics.readOnly, 2: topics.writeOnly, 0: topics.closed };
}

type Plan = Pick<Live<readonly GroupPurgePlan[]>, 'answer' | 'error'> & WithIds;

/** Asks once: what is removed is what the operator has seen. */
function usePurgePlan(topic: string): Plan {
  const [plan, setPlan] = useState<Plan>({ answer: null, error: null });
  useEffect(() => {
    void ask('purgePlan', { topic }).then(
      ({ plans, ids }) => setPlan({ answer: plans, ids, error: null }),
      (error: unknown) => {
        if (!(error instanceof AskFailed)) throw error;
        setPlan({ answer: null, error: error });
      },
    );
  }, [topic]);
  return plan;
}

function Removed({
  plan,
  withHeld,
}: {
  readonly plan: Plan;
  readonly withHeld: 'all' | 'delayed' | 'none';
}): VNode {
  const { settings, topics } = useWords();
  const list = (plans: readonly GroupPurgePlan[]): VNode => {
    const total = (of: (each: GroupPurgePlan) => number) =>
      plans.reduce((sum, each) => sum + of(each), 0);
    const groups = new Set(plans.flatMap((each) => each.groups.map(({ group }) => group)));
    const unconsumedOf = (name: string) =>
      total((each) => each.groups.find(({ group }) => group === name)?.unconsumedCount ?? 0);
    const heldCount = total(
      ({ delayedCount, openTransactionCount }) =>
        (withHeld === 'none' ? 0 : delayedCount) + (withHeld === 'all' ? openTransactionCount : 0),
    );
    return (
      <div class="notice warn">
        {topics.removes(
          total(({ messageCount }) => messageCount),
          heldCount,
        )}
        {[...groups].map((group) => (
          <span class="detail" key={group}>
            <Foreign text={settings.unconsumed(group, unconsumedOf(group))} />
          </span>
        ))}
      </div>
    );
  };
  return <Answered live={plan}>{list}</Answered>;
}

export function PurgeTopic({ topic: { topic }, onClose }: Props): VNode {
  const { topics } = useWords();
  const [act, plan] = [useAct(), usePurgePlan(topic)];
  const [withDelayed, setWithDelayed] = useState(true);
  const run = async (): Promise<void> => {
    const plans = (plan.answer ?? []).map(({ brokerGroup, beforeOffset }) => ({
      brokerGroup,
      beforeOffset,
    }));
    if ((await act.make('topicPurge', { topic, plans, withDelayed, ids: plan.ids })) !== null)
      onClose();
  };
  return (
    <Confirmation
      title={`${topics.purge}: ${topic}`}
      act={act}
      run={topics.purge}
      isDanger
      word={topic}
      onRun={plan.answer && (() => void run())}
      onClose={onClose}
    >
      <p>{topics.purgeIntro}</p>
      <div class="fields">
        <CheckField label={topics.withDelayed} value={withDelayed} onChange={setWithDelayed} />
      </div>
      <Removed plan={plan} withHeld={withDelayed ? 'delayed' : 'none'} />
    </Confirmation>
  );
}

export function DeleteTopic({ topic: { topic }, onClose }: Props): VNode {
  const { topics } = useWords();
  const [act, plan] = [useAct(), usePurgePlan(topic)];
  const run = async (): Promise<void> => {
    if ((await act.make('topicDelete', { topic, ids: plan.ids })) !== null)
      location.hash = linkTo('topics');
  };
  return (
    <Confirmation
      title={`${topics.delete}: ${topic}`}
      act={act}
      run={topics.delete}
      isDanger
      word={topic}
      onRun={plan.answer && (() => void run())}
      onClose={onClose}
    >
      <p>{topics.deleteIntro}</p>
      <Removed plan={plan} withHeld="all" />
    </Confirmation>
  );
}
