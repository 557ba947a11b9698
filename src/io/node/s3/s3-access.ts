/** The S3 address and credentials, read from the variables and the credentials file that the AWS tools use. */
import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { StoreError } from '../../object-store.ts';
import { codeOf } from '../disk-errors.ts';

export type Variables = Readonly<Record<string, string | undefined>>;

export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export function regionOf(variables: Variables): string {
  return variables['AWS_REGION'] || variables['AWS_DEFAULT_REGION'] || 'us-east-1';
}

/** The URL of the bucket, without a slash at its end. A store other than AWS gets the bucket in the path. */
export function bucketUrlOf(bucket: string, variables: Variables): string {
  const endpoint = (variables['AWS_ENDPOINT_URL_S3'] || variables['AWS_ENDPOINT_URL'] || '').trim();
  if (endpoint === '') {
    const region = regionOf(variables);
    const host = `s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`;
    // The certificate of AWS covers one label before its own name.
    return bucket.includes('.') ? `https://${host}/${bucket}` : `https://${bucket}.${host}`;
  }
  if (!/^https?:\/\/[^@?#]+$/.test(endpoint) || !URL.canParse(endpoint))
    throw new StoreError('AWS_ENDPOINT_URL must be like https://s3.example.com:9000');
  const base = new URL(endpoint);
  const hasBucket = base.hostname.startsWith(`${bucket}.`);
  return `${base.href.replace(/\/+$/, '')}${hasBucket ? '' : `/${bucket}`}`;
}

/** Reads the file at each call, so that short-lived credentials can be replaced. @throws StoreError */
export function credentialsOf(variables: Variables): S3Credentials {
  const from = (value: (name: string) => string | undefined): S3Credentials | null => {
    const [accessKeyId, secretAccessKey, sessionToken] = [
      'ACCESS_KEY_ID',
      'SECRET_ACCESS_KEY',
      'SESSION_TOKEN',
    ].map((name) => value(`AWS_${name}`)?.trim());
    return accessKeyId && secretAccessKey
      ? { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) }
      : null;
  };
  const path = variables['AWS_SHARED_CREDENTIALS_FILE'] || join(homedir(), '.aws', 'credentials');
  const profile = variables['AWS_PROFILE'] || 'default';
  const found = from((name) => variables[name]) ?? from(profileIn(path, profile));
  if (found !== null) return found;
  throw new StoreError(
    `No credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put them into [${profile}] of ${path}`,
  );
}

function profileIn(path: string, profile: string): (name: string) => string | undefined {
  const values = new Map<string, string>();
  let section = '';
  for (const line of textOf(path).split('\n')) {
    section = /^\s*\[\s*(.*?)\s*\]/.exec(line)?.[1] ?? section;
    const [, name, value = ''] = /^\s*(\w+)\s*=\s*(\S*)/.exec(line) ?? [];
    if (name !== undefined && section === profile) values.set(name.toUpperCase(), value);
  }
  return (name) => values.get(name);
}

function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return '';
    throw new StoreError(`Cannot read ${path}: ${codeOf(error)}`, { cause: error });
  }
}
