/** Permissions, requests and confirmations for changes made from the page. */
import type { ComponentChildren, VNode } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { Changes } from './api.ts';
import { AskFailed, change } from './ask.ts';
import { errorText } from './format.ts';
import { useWords } from './language.ts';
import { Dialog } from './parts.tsx';
import { useSession } from './session.ts';

export interface Act {
  /** false: the session is read-only. */
  readonly mayChange: boolean;
  readonly isBusy: boolean;
  /** The error of the last change; null if it succeeded. */
  readonly error: string | null;
  forgetError(): void;
  /** @returns null when it failed */
  make<N extends keyof Changes>(
    name: N,
    order: Changes[N]['asks'],
  ): Promise<Changes[N]['answer'] | null>;
}

export function useAct(): Act {
  const token = useSession()?.token ?? null;
  const words = useWords();
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<AskFailed | null>(null);
  return {
    isBusy,
    error: error && (errorText(error, words) || words.common.outcomeUnknown),
    mayChange: token !== null,
    forgetError: () => setError(null),
    make: async (name, order) => {
      if (token === null) return null;
      setBusy(true);
      setError(null);
      try {
        return await change(token, name, order);
      } catch (error) {
        if (!(error instanceof AskFailed)) throw error;
        setError(error);
        return null;
      } finally {
        setBusy(false);
      }
    },
  };
}

/** Why the session cannot make changes. */
export function ReadOnly(): VNode {
  const { account, common } = useWords();
  return <span>{useSession()?.hasAccessControl ? account.readOnly : common.lookOnly}</span>;
}

function ActError({ act }: { readonly act: Act }): VNode {
  return <div role="alert">{act.error !== null && <p class="notice bad">{act.error}</p>}</div>;
}

/** A button for sessions that may make changes. It opens a new dialog each time. */
export function Action({
  children,
  look = '',
  text,
}: {
  readonly text: string;
  readonly look?: string;
  readonly children: (close: () => void) => ComponentChildren;
}): VNode | null {
  const [isOpen, setOpen] = useState(false);
  if (!useAct().mayChange) return null;
  return (
    <>
      <button type="button" class={look} onClick={() => setOpen(true)}>
        {text}
      </button>
      {isOpen && children(() => setOpen(false))}
    </>
  );
}

/** Describes a change and offers the button that runs it. A destructive change requires typing a name. */
export function Confirmation({
  act,
  children,
  isDanger = false,
  isDone = false,
  onClose,
  onRun,
  run,
  title,
  word = null,
}: {
  readonly title: string;
  readonly act: Act;
  /** Text of the button. */
  readonly run: string;
  readonly word?: string | null;
  readonly isDanger?: boolean;
  /** The change has run, and can run again. */
  readonly isDone?: boolean;
  /** null: there is nothing to run. */
  readonly onRun: (() => void) | null;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}): VNode {
  const { common, operations } = useWords();
  const [typed, setTyped] = useState('');
  // An error is about one attempt: neither the next dialog nor other input shows it.
  useLayoutEffect(act.forgetError, []);
  const submit = (event: Event): void => {
    event.preventDefault();
    if (onRun !== null && (word === null || typed === word)) onRun();
  };
  return (
    <Dialog title={title} onClose={onClose}>
      <form onSubmit={submit} onInput={act.forgetError}>
        {children}
        <ActError act={act} />
        {onRun !== null && word !== null && (
          <label>
            {operations.confirm(word)}
            <input
              type="text"
              autocomplete="off"
              value={typed}
              onInput={(event) => setTyped(event.currentTarget.value)}
            />
          </label>
        )}
        <div class="buttons">
          <button type="button" onClick={onClose}>
            {onRun === null || isDone ? common.close : common.cancel}
          </button>
          {onRun !== null && (
            <button
              type="submit"
              class={isDanger ? 'danger' : 'primary'}
              disabled={act.isBusy || (word !== null && typed !== word)}
            >
              {run}
            </button>
          )}
        </div>
      </form>
    </Dialog>
  );
}
