/**
 * Import this before anything that loads gRPC. The official Node client trusts only gRPC's default authorities, whose
 * path is read when gRPC loads, and whose file is read at the first connection.
 */
import { rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export const CLIENT_ROOTS_PATH = join(tmpdir(), `mq-raft-client-roots-${process.pid}.pem`);

process.env['GRPC_DEFAULT_SSL_ROOTS_FILE_PATH'] = CLIENT_ROOTS_PATH;
process.on('exit', () => rmSync(CLIENT_ROOTS_PATH, { force: true }));
