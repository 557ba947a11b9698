/** An object store on S3, with only the requests that every compatible server has. */
import { createHash } from 'node:crypto';
import { mapBounded } from '../../../base/map-bounded.ts';
import { type ByteRange, type ObjectStore, StoreError } from '../../object-store.ts';
import {
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  PutObjectCommand,
  S3Client,
  S3ServiceException,
} from './aws-sdk.ts';
import {
  addressAdviceOf,
  addressOf,
  type BucketAddress,
  credentialsOf,
  firstOf,
  regionOf,
  type Variables,
} from './s3-access.ts';
import { S3Retries, type Waiting } from './s3-retries.ts';
import { S3Transport } from './s3-transport.ts';

const MESSAGE_LENGTH_MAX = 300;
/** The classes of AWS, Alibaba OSS, Tencent COS and Huawei OBS whose objects cannot be read at once. */
const COLD_CLASS = /^(GLACIER|COLD|.*ARCHIVE)$/i;
/** A listing does not show whether an object of this class is in an archive tier. */
const TIERED_CLASS = 'INTELLIGENT_TIERING';
const HEADS_AT_ONCE_MAX = 16;

/** @param url `s3://bucket/prefix` @throws StoreError */
export async function s3Store(
  url: string,
  variables: Variables,
  waiting: Waiting,
): Promise<ObjectStore> {
  return new S3Store(url, await regionOf(variables), variables, waiting);
}

class S3Store implements ObjectStore {
  readonly #client: S3Client;
  readonly #address: BucketAddress;
  readonly #bucket: string;
  /** Empty, or with a slash at its end. */
  readonly #prefix: string;
  readonly #place: string;
  readonly #options: { readonly abortSignal: AbortSignal };

  constructor(url: string, region: string, variables: Variables, waiting: Waiting) {
    const [bucket = '', ...folders] = url.slice('s3://'.length).split('/');
    const address = addressOf(bucket, region, variables);
    const requestHandler = new S3Transport(firstOf(variables, 'AWS_CA_BUNDLE'));
    this.#address = address;
    this.#bucket = bucket;
    this.#prefix = [...folders, ''].join('/');
    this.#place = `bucket ${bucket} at ${address.endpoint ?? `AWS ${address.region}`}`;
    this.#options = { abortSignal: waiting.signal };
    this.#client = new S3Client({
      ...address,
      requestHandler,
      credentials: credentialsOf(variables, address.region, requestHandler),
      ignoreConfiguredEndpointUrls: true,
      retryStrategy: new S3Retries(waiting, (error) => this.#textOf('A request', error)),
      // Other providers refuse the newer checksums, and some do not answer `Expect`.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      expectContinueHeader: false,
    });
  }

  async put(name: string, Body: Uint8Array): Promise<void> {
    // A bucket with Object Lock requires this checksum.
    const ContentMD5 = createHash('md5').update(Body).digest('base64');
    const command = new PutObjectCommand({ ...this.#keyOf(name), Body, ContentMD5 });
    await this.#explained('PUT', this.#client.send(command, this.#options));
  }

  async get(name: string, range?: ByteRange): Promise<Uint8Array | null> {
    const Range = range && `bytes=${range.position}-${range.position + range.sizeBytes - 1}`;
    const command = new GetObjectCommand({ ...this.#keyOf(name), Range });
    try {
      const { Body } = await this.#client.send(command, this.#options);
      return (await Body?.transformToByteArray()) ?? new Uint8Array(0);
    } catch (error) {
      if (isRefusal(error, 'NoSuchKey')) return null;
      if (isRefusal(error, 'InvalidRange')) return new Uint8Array(0);
      if (!isRefusal(error, 'InvalidObjectState')) throw this.#failureOf('GET', error);
      const what = `${this.#prefix}${name} is in a cold storage class. Thaw it (RestoreObject)`;
      throw new StoreError(`${what}; mq-raft archive cold lists all such objects`, {
        cause: error,
      });
    }
  }

  async list(folder: string): Promise<readonly string[]> {
    const prefix = this.#prefix + (folder === '' ? '' : `${folder}/`);
    const names = new Set<string>();
    for await (const { CommonPrefixes = [], Contents = [] } of this.#pages(prefix, '/')) {
      const keys = [...Contents.map(({ Key }) => Key), ...CommonPrefixes.map((at) => at.Prefix)];
      for (const key of keys) names.add(key?.slice(prefix.length).replace(/\/$/, '') ?? '');
    }
    names.delete('');
    return [...names].sort();
  }

  async remove(name: string): Promise<void> {
    try {
      await this.#client.send(new DeleteObjectCommand(this.#keyOf(name)), this.#options);
    } catch (error) {
      if (!isRefusal(error, 'NoSuchKey')) throw this.#failureOf('DELETE', error);
    }
  }

  async removeFolder(): Promise<void> {}

  async eraseVersions(folder: string): Promise<readonly string[]> {
    const asked = { Bucket: this.#bucket, Prefix: `${this.#prefix}${folder}/` };
    const left: string[] = [];
    const attempt = <T>(what: string, work: Promise<T>) =>
      work.catch((error: unknown) => {
        if (!(error instanceof S3ServiceException)) throw this.#failureOf('DELETE', error);
        if (error.name !== 'NotImplemented') left.push(`${what}: ${reasonOf(error)}`);
        return null;
      });
    const listing = this.#client.send(new ListObjectVersionsCommand(asked), this.#options);
    const page = await attempt(`the versions of ${asked.Prefix} cannot be listed`, listing);
    if (page?.IsTruncated === true) left.push(`${asked.Prefix} has too many versions to list`);
    for (const { IsLatest, Key, VersionId } of page?.Versions ?? []) {
      if (IsLatest !== false) continue;
      const command = new DeleteObjectCommand({ Bucket: this.#bucket, Key, VersionId });
      await attempt(`version ${VersionId} of ${Key}`, this.#client.send(command, this.#options));
    }
    return left;
  }

  async *coldKeys(): AsyncIterable<readonly string[]> {
    for await (const { Contents = [] } of this.#pages(this.#prefix)) {
      const keys = await mapBounded(Contents, HEADS_AT_ONCE_MAX, async (object) => {
        const { Key = '', RestoreStatus, StorageClass = '' } = object;
        if (StorageClass === TIERED_CLASS) return (await this.#isInArchiveTier(Key)) ? [Key] : [];
        return COLD_CLASS.test(StorageClass) && !RestoreStatus?.RestoreExpiryDate ? [Key] : [];
      });
      yield keys.flat();
    }
  }

  #keyOf(name: string) {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }

  /** @param Delimiter left out: also the objects in deeper folders, and whether they are thawed */
  async *#pages(Prefix: string, Delimiter?: string) {
    const asked = { Bucket: this.#bucket, Prefix, Delimiter };
    const more = Delimiter === undefined && {
      OptionalObjectAttributes: ['RestoreStatus' as const],
    };
    for (let ContinuationToken: string | undefined; ;) {
      const command = new ListObjectsV2Command({ ...asked, ...more, ContinuationToken });
      const page = await this.#explained('GET', this.#client.send(command, this.#options));
      // The SDK takes any XML, or no body at all, for an empty listing.
      if (page.IsTruncated === undefined)
        throw new StoreError(this.#advised(`The ${this.#place} does not answer like S3`));
      yield page;
      if (!page.IsTruncated) return;
      ContinuationToken = page.NextContinuationToken;
      if (!ContinuationToken) throw new StoreError(`The ${this.#place} has cut a listing short`);
    }
  }

  async #isInArchiveTier(Key: string): Promise<boolean> {
    const command = new HeadObjectCommand({ Bucket: this.#bucket, Key });
    const head = await this.#explained('HEAD', this.#client.send(command, this.#options));
    return head.ArchiveStatus !== undefined;
  }

  #explained<T>(method: string, work: Promise<T>): Promise<T> {
    return work.catch((error: unknown) => Promise.reject(this.#failureOf(method, error)));
  }

  #failureOf(method: string, error: unknown): unknown {
    const { abortSignal } = this.#options;
    if (abortSignal.aborted) return abortSignal.reason;
    if (error instanceof StoreError || !(error instanceof Error)) return error;
    return new StoreError(this.#textOf(method, error), { cause: error });
  }

  #textOf(method: string, error: Error): string {
    if (error instanceof S3ServiceException)
      return this.#advised(`${method} in ${this.#place}: ${reasonOf(error)}`);
    if (error.name === 'CredentialsProviderError')
      return `No credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use a profile or a role (${error.message})`;
    if ('$response' in error) return this.#advised(`The ${this.#place} does not answer like S3`);
    const code = 'code' in error ? String(error.code) : error.name;
    return this.#advised(`Cannot reach the ${this.#place}: ${error.message || code}`, code);
  }

  #advised(text: string, code = ''): string {
    const advice = addressAdviceOf(this.#address, `${code} ${text.replace(this.#place, '')}`);
    return advice === '' ? text : text.replace(/[.\s]+$/, '') + advice;
  }
}

function isRefusal(error: unknown, code: string): boolean {
  return error instanceof S3ServiceException && error.name === code;
}

function reasonOf({ $metadata, message, name }: S3ServiceException): string {
  return `${name} (HTTP ${$metadata.httpStatusCode}). ${message.slice(0, MESSAGE_LENGTH_MAX)}`;
}
