/**
 * Child process of access.ts: keeps 1,000 sends with a wrong secret in flight. The parent sends `true` to resume and
 * `false` to pause, and gets the number of sends so far in reply.
 */
import { APP } from '../test/interop/helpers/access-scene.ts';
import { openSender } from '../test/interop/helpers/secured-sender.ts';

const IN_FLIGHT = 1_000;

const [port, address = '', topic = ''] = process.argv.slice(2);
const credentials = { ...APP, secret: 'wrong' };
const sender = openSender(port === 'grpc' ? port : 'remoting', address, {
  topic,
  tls: null,
  credentials,
});
let [isRunning, openCount, sentCount] = [false, 0, 0];

function refill(): void {
  for (; isRunning && openCount < IN_FLIGHT; openCount++, sentCount++) {
    // A rejection ends this process, and the benchmark with it.
    void sender.send().then((refusal) => {
      if (!refusal?.includes('with this secret'))
        throw new Error(`Unexpected answer to a wrong signature: ${refusal}`);
      openCount--;
      refill();
    });
  }
}

process.on('message', (wanted) => {
  isRunning = wanted === true;
  refill();
  process.send?.(sentCount);
});
process.on('disconnect', () => process.exit(0));
