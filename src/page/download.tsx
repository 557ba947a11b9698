/** A button that saves a file in the browser. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { FoundView } from './api.ts';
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
export function DownloadMessages({ found }: { readonly found: readonly FoundView[] }): VNode {
  const { common } = useWords();
  const read = async (): Promise<readonly string[]> => {
    const lines: string[] = [];
    for (const { brokerGroup, message } of found) {
      const { topic, messageId: id, storeTimestampMs, queueOffset } = message;
      const place = { storedMs: String(storeTimestampMs), queueOffset: String(queueOffset) };
      const whole = await ask('message', {
        topic,
        id,
        ...place,
        ...(brokerGroup && { brokerGroup }),
      });
      lines.push(`${JSON.stringify(whole)}\n`);
    }
    return lines;
  };
  return (
    <Download
      text={common.download}
      name={`${found[0]?.message.topic}-messages.jsonl`}
      read={read}
    />
  );
}
