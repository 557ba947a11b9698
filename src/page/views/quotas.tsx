/** The quotas of users, topics and consumer groups. */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { DEFAULT_QUOTA, limitOfText, type Quota, quotaId } from '../../protocol/quota.ts';
import { Action, Confirmation, useAct } from '../act.tsx';
import type { QuotaRow } from '../api-cluster.ts';
import { useAnswer } from '../ask.ts';
import { ChoiceField, TextField } from '../fields.tsx';
import { countText, sizeText } from '../format.ts';
import { useWords } from '../language.ts';
import { Answered, type Column, Empty, Foreign, Head, Pager, Table } from '../parts.tsx';
import type { Place } from '../place.ts';
import type { Words } from '../words.ts';
import { Finder } from './finder.tsx';

const PERIOD_MS = 5_000;

export function Quotas({ place }: { readonly place: Place }): VNode {
  const words = useWords();
  const { common, quotas, views } = words;
  const { find = '', from = '0' } = place.asks;
  const live = useAnswer('quotas', { find, from }, PERIOD_MS);
  const { mayChange } = useAct();
  const buttons: Column<QuotaRow> = {
    title: common.change,
    cell: (quota) => (
      <>
        <Action text={common.change} look="plain">
          {(close) => <SetQuota known={quota} onClose={close} />}
        </Action>
        <Action text={common.remove} look="plain">
          {(close) => <RemoveQuota quota={quota} onClose={close} />}
        </Action>
      </>
    ),
  };
  return (
    <>
      <Head title={views.quotas}>
        <Action text={quotas.set} look="primary">
          {(close) => <SetQuota known={null} onClose={close} />}
        </Action>
      </Head>
      <p class="intro">{quotas.intro}</p>
      <Finder place={place} />
      <Answered live={live} silent={live.answer?.silent ?? []}>
        {(page) =>
          page.count === 0 ? (
            <Empty>{find === '' ? quotas.none : common.noMatch}</Empty>
          ) : (
            <>
              <Table
                label={views.quotas}
                rows={page.rows}
                keyOf={(quota) => `${quotaId(quota)} ${quota.limit}`}
                columns={[...quotaColumns(words), ...(mayChange ? [buttons] : [])]}
              />
              <Pager page={page} place={place} />
              <p class="note extra">{quotas.throttledNote}</p>
            </>
          )
        }
      </Answered>
    </>
  );
}

function quotaColumns(words: Words): readonly Column<QuotaRow>[] {
  const { quotas } = words;
  return [
    {
      title: quotas.scope,
      cell: ({ name, scope }) => (
        <>
          <Foreign text={name === DEFAULT_QUOTA ? `* (${quotas.each})` : name} />
          <span class="detail">{quotas.scopes[scope]}</span>
        </>
      ),
    },
    {
      title: quotas.limit,
      cell: ({ limit, measure }) => (
        <>
          {measure.endsWith('bytes') ? sizeText(limit) : countText(limit, words)}
          <span class="detail">{quotas.measures[measure]}</span>
        </>
      ),
    },
    {
      title: quotas.throttled,
      isNumber: true,
      isExtra: true,
      cell: ({ throttledCount }) => countText(throttledCount, words),
    },
  ];
}

function SetQuota({
  known,
  onClose,
}: {
  readonly known: Quota | null;
  readonly onClose: () => void;
}) {
  const { common, quotas } = useWords();
  const act = useAct();
  const [scope, setScope] = useState(known?.scope ?? 'topic');
  const [name, setName] = useState(known?.name ?? '');
  const [measure, setMeasure] = useState(known?.measure ?? 'send-messages');
  const [limit, setLimit] = useState(String(known?.limit ?? ''));
  const { example, problem } = common.quantities[measure.endsWith('bytes') ? 'size' : 'count'];
  const amount = limitOfText(measure, limit);
  const save = async (): Promise<void> => {
    if (amount === null) return;
    const quota = { scope, name: name.trim(), measure, limit: amount };
    if ((await act.make('quotaSet', { quotas: [quota] })) !== null) onClose();
  };
  return (
    <Confirmation
      title={known === null ? quotas.set : `${quotas.scopes[scope]} ${name}`}
      act={act}
      run={common.save}
      onRun={() => void save()}
      onClose={onClose}
    >
      <div class="fields">
        {known === null && (
          <>
            <ChoiceField
              label={quotas.scope}
              choices={quotas.scopes}
              value={scope}
              onChange={setScope}
            />
            <TextField label={quotas.nameField} value={name} onChange={setName} isRequired />
            <ChoiceField
              label={quotas.measure}
              choices={quotas.measures}
              value={measure}
              onChange={setMeasure}
            />
          </>
        )}
        <TextField
          example={example}
          problem={amount === null ? problem : ''}
          isRequired
          label={`${quotas.limit}: ${quotas.measures[measure]}`}
          value={limit}
          onChange={setLimit}
        />
      </div>
    </Confirmation>
  );
}

function RemoveQuota({
  onClose,
  quota,
}: {
  readonly quota: QuotaRow;
  readonly onClose: () => void;
}) {
  const words = useWords();
  const { common, quotas } = words;
  const act = useAct();
  const { measure, name, scope } = quota;
  const remove = async (): Promise<void> => {
    const order = { quotas: [{ scope, name, measure, limit: 0 }] };
    if ((await act.make('quotaSet', order)) !== null) onClose();
  };
  return (
    <Confirmation
      title={quotas.remove}
      act={act}
      run={common.remove}
      isDanger
      onRun={() => void remove()}
      onClose={onClose}
    >
      <Table label={quotas.remove} rows={[quota]} keyOf={quotaId} columns={quotaColumns(words)} />
    </Confirmation>
  );
}
