/** SeaweedFS on loopback, as an S3 server that checks signatures. It reports nothing to its makers. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { s3Store } from '../../../src/io/node/s3/s3-store.ts';
import { StoreError } from '../../../src/io/object-store.ts';
import { condaTool } from './conda-tools.ts';
import { aWorkingDirectory, CommandProcess } from './dev-process.ts';
import type { Owner } from './owner.ts';
import { reservePorts } from './port-block.ts';
import { waitFor } from './test-cluster.ts';

const [ACCESS_KEY, SECRET_KEY] = ['archiver', 'a/secret+of=the-test'];
const START_MS = 90_000;

/** @returns the variables by which a command reaches it. The first write makes the bucket `records`. */
export async function startSeaweed(owner: Owner) {
  const directory = aWorkingDirectory(owner);
  const identity = {
    name: 'archiver',
    credentials: [{ accessKey: ACCESS_KEY, secretKey: SECRET_KEY }],
    actions: ['Admin', 'Read', 'List', 'Write'],
  };
  writeFileSync(join(directory, 's3.json'), JSON.stringify({ identities: [identity] }));
  const ports = await reservePorts(8);
  const portFlags = ['s3', 'master', 'volume', 'filer'].flatMap((name, at) => [
    `-${name}.port=${ports[at]}`,
    `-${name}.port.grpc=${ports[4 + at]}`,
  ]);
  const flags = [
    '-ip=127.0.0.1',
    '-ip.bind=127.0.0.1',
    '-master.telemetry=false',
    '-s3.port.iceberg=0',
    '-volume.max=100',
    '-master.volumeSizeLimitMB=1024',
  ];
  const weed = join(condaTool('weed', 'seaweedfs'), 'weed');
  const server = new CommandProcess(
    owner,
    directory,
    ['server', '-s3', '-dir=.', '-s3.config=s3.json', ...flags, ...portFlags],
    [weed],
  );
  const variables = {
    AWS_ENDPOINT_URL: `http://127.0.0.1:${ports[0]}`,
    AWS_ACCESS_KEY_ID: ACCESS_KEY,
    AWS_SECRET_ACCESS_KEY: SECRET_KEY,
  };
  const store = s3Store('s3://records/first', variables, new AbortController().signal);
  const write = () =>
    store.put('object', new Uint8Array(1)).then(
      () => true,
      (error: unknown) =>
        error instanceof StoreError && server.isRunning
          ? null
          : Promise.reject(new Error(server.stderr, { cause: error })),
    );
  await waitFor('SeaweedFS', write, START_MS);
  return { variables, server };
}
