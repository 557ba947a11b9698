/** Editing, purging and deleting a topic. */

import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { TopicDescription } from '../../protocol/broker-api.ts';
import { MESSAGE_TYPES } from '../../protocol/message/message-types.ts';
import {
  type DiscardPlan,
  discardedCount,
  expiryOf,
  totalDiscards,
} from '../../protocol/requests/discards.ts';
import { Confirmation, useAct } from '../act.tsx';
import type { Questions } from '../api.ts';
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
  const [before] = useState(draftOf(current));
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
  const max = isEdited('max') && { maxRetentionMs: maxMs };
  const min = isEdited('min') && { minRetentionMs: minMs };
  const expiry = useExpiry(current, { ...edited, ...max, ...min });
  const save = async (): Promise<void> => {
    const order = {
      topic: current.topic,
      messageTypes: isEdited('type')
        ? [Object.entries(MESSAGE_TYPES).find(([name]) => name === draft.type)?.[1] ?? 0]
        : [],
      ...(isEdited('queues') && { queueCount: quantityOf('count', draft.queues) }),
      ...(isEdited('permission') && { permission: Number(draft.permission) }),
      ...min,
    };
    if (await act.make('topicEdit', { ...order, ...max, ...edited, ...expiry.plan })) onClose();
  };
  return (
    <Confirmation
      title={`${topics.edit}: ${current.topic}`}
      act={act}
      run={common.save}
      isDanger={warnings !== ''}
      word={warnings !== '' || isEdited('queues') ? current.topic : null}
      onRun={expiry.plan && (() => void save())}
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
      {expiry.shown}
    </Confirmation>
  );
}

function draftOf(topic: TopicDescription) {
  return {
    queues: '',
    type: '',
    permission: String(topic.permission),
    min: durationInput(topic.minRetentionMs),
    max: durationInput(topic.maxRetentionMs),
  };
}

/** What a shorter retention discards at once. `plan` is null until the broker has counted that. */
export function useExpiry(topic: TopicDescription, change: Parameters<typeof expiryOf>[1]) {
  const { expiry } = expiryOf(topic, change) ?? {};
  const limits = Object.entries(expiry ?? {}).map(
    ([name, ms]) => [name, String(ms ?? '')] as const,
  );
  const live = usePlan(
    'discardPlan',
    expiry ? { topic: topic.topic, ...Object.fromEntries(limits) } : null,
  );
  if (!expiry) return { plan: {}, shown: null };
  const shown = <Answered live={live}>{(plan) => <Discards {...plan} />}</Answered>;
  return { plan: live.answer && { confirmed: live.answer }, shown };
}

function permissionChoices(topics: Words['topics']) {
  return { 6: topics.readAndWrite, 4: topics.readOnly, 2: topics.writeOnly, 0: topics.closed };
}

type Plan<Name extends keyof Questions> = Pick<Live<Questions[Name]['answer']>, 'answer' | 'error'>;

/** Asks once for each question: what is removed is what the operator has seen. */
function usePlan<Name extends 'purgePlan' | 'discardPlan'>(
  name: Name,
  asks: Questions[Name]['asks'] | null,
): Plan<Name> {
  const key = JSON.stringify(asks);
  const [plan, setPlan] = useState<Plan<Name> & { readonly key: string }>();
  useEffect(() => {
    if (asks === null) return;
    let isCurrent = true;
    void ask(name, asks).then(
      (answer) => isCurrent && setPlan({ key, answer, error: null }),
      (error: unknown) => {
        if (!(error instanceof AskFailed)) throw error;
        if (isCurrent) setPlan({ key, answer: null, error });
      },
    );
    return () => {
      isCurrent = false;
    };
  }, [name, key]);
  return plan?.key === key ? plan : { answer: null, error: null };
}

function Discards({ discards }: DiscardPlan): VNode {
  const { topics } = useWords();
  return (
    <>
      {totalDiscards(discards).map((each) => (
        <span class="detail" key={`${each.topic} ${each.group}`}>
          <Foreign text={topics.discards(each.group, discardedCount(each), each)} />
        </span>
      ))}
    </>
  );
}

function Removed({
  plans,
  withHeld,
  discards,
}: DiscardPlan & {
  readonly plans: readonly GroupPurgePlan[];
  readonly withHeld: 'all' | 'delayed' | 'none';
}): VNode {
  const { topics } = useWords();
  const total = (of: (each: GroupPurgePlan) => number) =>
    plans.reduce((sum, each) => sum + of(each), 0);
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
      <Discards discards={discards} />
    </div>
  );
}

export function PurgeTopic({ topic: { topic }, onClose }: Props): VNode {
  const { topics } = useWords();
  const [act, plan] = [useAct(), usePlan('purgePlan', { topic })];
  const [withDelayed, setWithDelayed] = useState(true);
  const run = async (): Promise<void> => {
    const { ids, plans = [] } = plan.answer ?? {};
    if ((await act.make('topicPurge', { topic, plans, withDelayed, ids })) !== null) onClose();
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
      <Answered live={plan}>
        {({ plans }) => (
          <Removed
            plans={plans}
            discards={plans.flatMap((each) => each.confirmed?.discards ?? [])}
            withHeld={withDelayed ? 'delayed' : 'none'}
          />
        )}
      </Answered>
    </Confirmation>
  );
}

export function DeleteTopic({ topic: { topic }, onClose }: Props): VNode {
  const { topics } = useWords();
  const [act, contents] = [useAct(), usePlan('purgePlan', { topic })];
  const plan = usePlan('discardPlan', contents.answer && { topic });
  const run = async (): Promise<void> => {
    const order = { topic, ids: contents.answer?.ids, confirmed: plan.answer ?? undefined };
    if ((await act.make('topicDelete', order)) !== null) location.hash = linkTo('topics');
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
      <Answered live={contents}>
        {({ plans }) => (
          <Answered live={plan}>
            {({ discards }) => <Removed plans={plans} discards={discards} withHeld="all" />}
          </Answered>
        )}
      </Answered>
    </Confirmation>
  );
}
