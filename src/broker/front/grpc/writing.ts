/** Writing to a gRPC stream no faster than the client reads. */
import type { StreamingCall } from '../../../io/grpc-direct-call.ts';

type Stream<Element> = Omit<StreamingCall<unknown, Element>, 'request'> & {
  readonly destroyed?: boolean;
};

/** Stops early, without an error, when the client has gone away. */
export async function writeAll<Element>(
  stream: Stream<Element>,
  elements: readonly Element[],
): Promise<void> {
  for (const element of elements) {
    if (stream.cancelled || stream.destroyed) return;
    if (!stream.write(element)) await writableAgain(stream);
  }
}

function writableAgain(stream: Stream<never>): Promise<void> {
  return new Promise((resolve) => {
    const events = ['drain', 'close', 'cancelled', 'error'];
    const onEvent = () => {
      for (const event of events) stream.removeListener(event, onEvent);
      resolve();
    };
    for (const event of events) stream.once(event, onEvent);
  });
}
