/** All that we use of `openid-client` and `jose`. The build makes one file of it, which only a sign-in loads (ADR-1). */
export { createRemoteJWKSet, errors as joseErrors, jwtVerify } from 'jose';
export * as openid from 'openid-client';
