/** Builds deploy/Dockerfile and runs the image, without an engine or an image registry. */
import { equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { owning } from '../helpers/owner.ts';
import { buildImage, IMAGE_TIMEOUT_MS, whyNoImage } from './built-image.ts';

/** As the Compose file starts them, in a network of their own. */
const INSIDE = `set -e
id -u; node --version
mq-raft-namesrv --listen 0.0.0.0:9876 --access-mode off 2>/data/namesrv.log >&2 &
namesrv=$!
mq-raft-broker --cluster-id image --group-id broker-a --node-id n1 --members n1=127.0.0.1:10912 --dir /data/broker --namesrv 127.0.0.1:9876 \\
  --segment-size-bytes 8388608 --disk-reserve-bytes 0 2>/data/broker.log >&2 &
broker=$!
until mq-raft status >/dev/null 2>&1; do kill -0 $broker || { cat /data/*.log; exit 1; }; done
mq-raft topic create orders
mq-raft send orders from-the-image
mq-raft consume orders --group test --max 1
node -e 'fetch("http://127.0.0.1:9910/").then(async (page) => console.log(await page.text()))'
kill $broker $namesrv; wait $broker; echo "stopped with $?"`;

test(
  'the image builds, and its servers store and deliver a message as an unprivileged user',
  { skip: whyNoImage() ?? false },
  () =>
    owning(async (owner) => {
      const sh = await buildImage(owner);
      const output = await sh(
        `container=$($buildah from --pull-never mq-raft)
        unshare --net sh -ec "ip link set lo up; $buildah run $container -- sh -c \\"\\$INSIDE\\""`,
        { INSIDE },
      );
      match(output, /^1000\nv26\./);
      equal(output.match(/from-the-image/g)?.length, 1, output);
      match(output, /page\.js[\s\S]*stopped with 0\n$/);
    }, IMAGE_TIMEOUT_MS),
);
