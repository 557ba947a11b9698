/** A button that saves a file in the browser. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { MessageQuery } from './api-messages.ts';
import { AskFailed, ask } from './ask.ts';
import { errorText } from './format.ts';
import { useWords } from './language.ts';

/** How long the file's URL is kept. The browser has begun to save by then. */
const KEPT_MS = 60_000;

export function Download({
  name,
  read,
  text,
}: {
  readonly text: string;
  readonly name: string;
  /** Rejects with AskFailed; nothing is saved then. */
  readonly read: () => Promise<readonly string[]>;
}): VNode {
  const words = useWords();
  const [isBusy, setBusy] = useState(false);
  const [failure, setFailure] = useState<AskFailed | null>(null);
  const save = async (): Promise<void> => {
    setBusy(true);
    setFailure(null);
    try {
      const link = document.createElement('a');
      link.href = URL.createObjectURL(
        new Blob([...(await read())], { type: 'application/octet-stream' }),
      );
      link.download = name.replace(/[^\w.-]/g, '_');
      link.click();
      setTimeout(() => URL.revokeObjectURL(link.href), KEPT_MS);
    } catch (error) {
      if (!(error instanceof AskFailed)) throw error;
      setFailure(error);
    } finally {
      setBusy(false);
    }
  };
  return (
    <>
      <button type="button" disabled={isBusy} onClick={() => void save()}>
        {text}
      </button>
      {failure !== null && (
        <span class="mark bad" role="alert">
          {errorText(failure, words) || words.common.noAnswer}
        </span>
      )}
    </>
  );
}

/** Saves messages as JSON lines, with whole bodies. */
export function DownloadMessages({
  queries,
}: {
  readonly queries: readonly MessageQuery[];
}): VNode {
  const { common } = useWords();
  const read = async (): Promise<readonly string[]> => {
    const lines: string[] = [];
    for (const query of queries) lines.push(`${JSON.stringify(await ask('message', query))}\n`);
    return lines;
  };
  return (
    <Download text={common.download} name={`${queries[0]?.topic}-messages.jsonl`} read={read} />
  );
}
