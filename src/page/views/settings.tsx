/** The settings of the cluster. A change of retention shows what it deletes first. */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { parseInUnit } from '../../base/quantities.ts';
import { declarationOf, isSettingKey, type SettingKey } from '../../protocol/cluster-settings.ts';
import { joinedPlan } from '../../protocol/requests/discards.ts';
import type { SettingDescription, SettingPlan } from '../../protocol/requests/settings.ts';
import { Action, Confirmation, useAct } from '../act.tsx';
import { useAnswer } from '../ask.ts';
import { ChoiceField, TextField } from '../fields.tsx';
import { useWords } from '../language.ts';
import { Answered, type Column, Foreign, Table } from '../parts.tsx';

const PERIOD_MS = 5_000;

interface Row {
  readonly key: SettingKey;
  readonly all: readonly SettingDescription[];
}

export function Settings(): VNode {
  const { common, settings, views } = useWords();
  const live = useAnswer('settings', {}, PERIOD_MS);
  const buttons: Column<Row> = {
    title: common.change,
    cell: (row) => (
      <Action text={common.change} look="plain">
        {(close) => <SetValue row={row} onClose={close} />}
      </Action>
    ),
  };
  const columns: readonly Column<Row>[] = [
    {
      title: settings.key,
      isWide: true,
      cell: ({ key }) => (
        <>
          {key}
          <span class="detail">{settings.help(key)}</span>
        </>
      ),
    },
    { title: settings.value, cell: (row) => <Values row={row} /> },
    ...(useAct().mayChange ? [buttons] : []),
  ];
  const rowsOf = (all: readonly SettingDescription[]): readonly Row[] =>
    [...new Set(all.map(({ key }) => key))]
      .filter(isSettingKey)
      .map((key) => ({ key, all: all.filter((each) => each.key === key) }));
  return (
    <>
      <h1 tabIndex={-1}>{views.settings}</h1>
      <p class="intro">{settings.intro}</p>
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {(answer) => (
          <Table
            label={views.settings}
            columns={columns}
            rows={rowsOf(answer.settings)}
            keyOf={({ key }) => key}
          />
        )}
      </Answered>
    </>
  );
}

function Values({ row }: { readonly row: Row }): VNode {
  const { settings } = useWords();
  const ofCluster = row.all.filter(({ topic }) => topic === '');
  const isOne = ofCluster.every(({ value }) => value === ofCluster[0]?.value);
  const exceptions = new Set([
    ...(isOne ? [] : ofCluster.map(({ brokerGroup, value }) => `${brokerGroup}: ${value}`)),
    ...row.all.flatMap(({ topic, value }) =>
      topic === '' ? [] : `${settings.ofTopic(topic)}: ${value}`,
    ),
    ...(ofCluster.some(({ isRecorded }) => !isRecorded) ? [settings.unrecorded] : []),
  ]);
  return (
    <>
      {isOne && <Foreign text={ofCluster[0]?.value ?? ''} />}
      {[...exceptions].map((text) => (
        <span class="detail" key={text}>
          <Foreign text={text} />
        </span>
      ))}
    </>
  );
}

function SetValue({ row, onClose }: { readonly row: Row; readonly onClose: () => void }): VNode {
  const { common, settings } = useWords();
  const act = useAct();
  const { key } = row;
  const line = declarationOf(key);
  const [value, setValue] = useState(row.all.find(({ topic }) => topic === '')?.value ?? '');
  const [plans, setPlans] = useState<readonly SettingPlan[] | null>(null);
  const amount = line.form === 'number' ? parseInUnit(value, line.unit) : null;
  const isPlanDue = key.startsWith('retention-') && plans === null;
  // A limit of 0 keeps everything.
  const keepsLess =
    plans?.some(({ before }) => (amount || Infinity) < (Number(before) || Infinity)) ?? false;
  const confirmed = keepsLess && joinedPlan(plans ?? []);
  const run = async (): Promise<void> => {
    const answer = await act.make('settingSet', {
      key,
      value,
      isDryRun: isPlanDue,
      ...(confirmed && { confirmed }),
    });
    if (answer !== null && isPlanDue) setPlans(answer.plans);
    else if (answer !== null) onClose();
  };
  const edit = (next: string): void => {
    setValue(next);
    setPlans(null);
  };
  return (
    <Confirmation
      title={key}
      act={act}
      run={isPlanDue ? settings.plan : common.save}
      isDanger={keepsLess}
      word={keepsLess ? key : null}
      onRun={() => void run()}
      onClose={onClose}
    >
      <p>{settings.help(key)}</p>
      <div class="fields">
        {line.form !== 'switch' ? (
          <TextField label={settings.value} value={value} onChange={edit} isRequired isWide />
        ) : (
          <ChoiceField<string>
            label={settings.value}
            choices={{ true: 'true', false: 'false' }}
            value={value}
            onChange={edit}
          />
        )}
      </div>
      {plans !== null && <Deletions plans={plans} />}
    </Confirmation>
  );
}

function Deletions({ plans }: { readonly plans: readonly SettingPlan[] }): VNode {
  const { messages, settings } = useWords();
  const deleting = plans.filter(({ deletedCount }) => deletedCount > 0);
  return (
    <div role="status">
      {deleting.length === 0 && <p>{settings.deletesNothing}</p>}
      {deleting.map(({ brokerGroup, deletedCount, deletions }) => (
        <div class="notice warn" key={brokerGroup}>
          {settings.deletes(brokerGroup, deletedCount)}
          {deletions.map(({ topic, group, messageCount: count }) => (
            <span class="detail" key={`${topic} ${group}`}>
              <Foreign
                text={`${topic}: ${group === '' ? messages.count(count) : settings.unconsumed(group, count)}`}
              />
            </span>
          ))}
        </div>
      ))}
    </div>
  );
}
