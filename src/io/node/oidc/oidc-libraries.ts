/** All that we use of `openid-client`, `jose` and the packages for proxies. The build makes one file of it, which only a sign-in loads (ADR-1). */
export {
  createRemoteJWKSet,
  customFetch as joseFetch,
  errors as joseErrors,
  jwtVerify,
} from 'jose';
export * as openid from 'openid-client';
export { getProxyForUrl } from 'proxy-from-env';
export { ProxyTunnel } from '../tls/proxy-tunnel.ts';
