/** The browser's visit to the identity provider. Only the tab that began a sign-in has the secrets that end it. */
import type { SignInLink } from './api.ts';
import { signIn, signInLink } from './ask.ts';

const KEPT = 'mq-raft-sign-in';

interface Kept extends Omit<SignInLink, 'url'> {
  /** The view to come back to. */
  readonly hash: string;
}

export async function leaveForProvider(): Promise<void> {
  const { url, ...secrets } = await signInLink(`${location.origin}/`);
  const kept: Kept = { ...secrets, hash: location.hash };
  sessionStorage.setItem(KEPT, JSON.stringify(kept));
  location.assign(url);
}

/** Call it before the first view, whose address it restores. @returns null unless the provider has sent the browser here */
export function returnFromProvider(): Promise<void> | null {
  const { href: callbackUrl, search } = location;
  const text = sessionStorage.getItem(KEPT);
  if (text === null || !new URLSearchParams(search).has('state')) return null;
  sessionStorage.removeItem(KEPT);
  const { hash, ...secrets }: Kept = JSON.parse(text);
  history.replaceState(null, '', `/${hash}`);
  return signIn({ ...secrets, callbackUrl });
}
