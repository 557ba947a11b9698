/** A consumer as an iterator. Its handler is the body of the application's loop, which acknowledges by itself. */
import type { Consumer, ConsumerOptions } from './consumer.ts';
import type { ReceivedMessage } from './messages.ts';
import type { Topic } from './typed-topics.ts';

interface Turn {
  readonly message: ReceivedMessage<Topic>;
  /** Ends the handler. */
  readonly end: () => void;
}

export async function* streamOf(
  consume: (handle: ConsumerOptions['handle']) => Consumer,
): AsyncGenerator<ReceivedMessage<Topic>, void> {
  const turns: Turn[] = [];
  let [isEnded, isLeft, wake] = [false, false, (): void => {}];
  const consumer = consume(
    ([message]) =>
      new Promise<void>((end) => {
        if (isLeft) end();
        else turns.push({ message: message!, end }); // a batch has one
        wake();
      }),
  );
  void Promise.allSettled([consumer.ended]).then(() => {
    isEnded = true;
    wake();
  });
  try {
    while (!isEnded) {
      const [turn] = turns;
      if (turn === undefined) {
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
        continue;
      }
      yield turn.message;
      turns.shift();
      turn.end();
    }
    await consumer.ended;
  } finally {
    isLeft = true;
    const stopped = consumer.stop();
    for (const { end } of turns) end();
    await stopped;
  }
}
