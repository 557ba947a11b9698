/** All that we use of the AWS SDK and its proxy support. The build makes one file of it, which only commands on S3 load (ADR-1). */
export {
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  PutObjectCommand,
  S3Client,
  S3ServiceException,
} from '@aws-sdk/client-s3';
export { defaultProvider } from '@aws-sdk/credential-provider-node';
export { parseKnownFiles } from '@smithy/core/config';
export { NodeHttpHandler } from '@smithy/node-http-handler';
export { getProxyForUrl } from 'proxy-from-env';
export { ProxyTunnel } from '../tls/proxy-tunnel.ts';

// The warning asks to update the SDK, which users cannot do. The bundled version runs on Node.js 20.
process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';
