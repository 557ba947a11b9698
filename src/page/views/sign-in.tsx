/** Signing in and out. */
import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { AskFailed, signIn, signOut, Unauthenticated } from '../ask.ts';
import { errorText } from '../format.ts';
import { useWords } from '../language.ts';
import { Dialog, Foreign } from '../parts.tsx';
import { leaveForProvider } from '../provider-visit.ts';
import { useSession } from '../session.ts';

/** Replaces every view while the cluster requires a user. */
export function SignIn(): VNode {
  const { account } = useWords();
  return (
    <section class="card sign-in">
      <h1 tabIndex={-1}>{account.signIn}</h1>
      <SignInForm />
    </section>
  );
}

/** Shows why the sign-in through the provider has failed, until another one succeeds. */
export function ProviderOutcome({ outcome }: { readonly outcome: Promise<void> }): VNode {
  const { attempt, notice } = useAttempt();
  const isSignedIn = useSession()?.user != null;
  useEffect(() => void attempt(() => outcome), [outcome]);
  return <>{!isSignedIn && notice}</>;
}

export function Account(): VNode | null {
  const { account } = useWords();
  const session = useSession();
  const [isOpen, setOpen] = useState(false);
  const { attempt, notice } = useAttempt();
  if (session === null || !session.hasAccessControl || session.mustSignIn) return null;
  return (
    <div class="account">
      {session.user === null ? (
        <button type="button" class="plain" onClick={() => setOpen(true)}>
          {account.signIn}
        </button>
      ) : (
        <Foreign
          text={session.person === null ? session.user : `${session.person} (${session.user})`}
        />
      )}
      {session.maySignOut && (
        <button type="button" class="plain" onClick={() => attempt(signOut)}>
          {account.signOut}
        </button>
      )}
      {notice}
      {isOpen && (
        <Dialog title={account.signIn} onClose={() => setOpen(false)}>
          <SignInForm />
        </Dialog>
      )}
    </div>
  );
}

function SignInForm(): VNode {
  const { account } = useWords();
  const { attempt, notice } = useAttempt();
  const user = useRef<HTMLInputElement>(null);
  const secret = useRef<HTMLInputElement>(null);
  const provider = useRef<HTMLButtonElement>(null);
  const hasProvider = useSession()?.hasProvider === true;
  useEffect(() => (provider.current ?? user.current)?.focus(), []);
  const submit = (event: Event): Promise<void> => {
    event.preventDefault();
    return attempt(() =>
      signIn({ user: user.current?.value ?? '', secret: secret.current?.value ?? '' }),
    );
  };
  return (
    <form class="credentials" onSubmit={submit}>
      {!isSecureContext && <p class="notice warn">{account.unencrypted}</p>}
      {hasProvider && (
        <>
          <button
            ref={provider}
            type="button"
            class="primary"
            onClick={() => attempt(leaveForProvider)}
          >
            {account.singleSignOn}
          </button>
          <p class="detail">{account.orLocally}</p>
        </>
      )}
      <label>
        {account.user}
        <input
          ref={user}
          name="user"
          autocomplete="username"
          autocapitalize="none"
          spellcheck={false}
        />
      </label>
      <label>
        {account.secret}
        <input
          ref={secret}
          name="secret"
          type="password"
          autocomplete="current-password"
          required
        />
      </label>
      {notice}
      <button type="submit" class={hasProvider ? undefined : 'primary'}>
        {account.signIn}
      </button>
      <p class="detail">
        {account.tokenHint} <code>mq-raft user token NAME</code>
      </p>
    </form>
  );
}

function useAttempt() {
  const words = useWords();
  const { account, common } = words;
  const [failure, setFailure] = useState<AskFailed | null>(null);
  const attempt = async (request: () => Promise<void>): Promise<void> => {
    setFailure(null);
    try {
      await request();
    } catch (error) {
      if (!(error instanceof AskFailed)) throw error;
      setFailure(error);
    }
  };
  const notice = failure !== null && (
    <p class="notice bad" role="alert">
      {failure instanceof Unauthenticated && `${account.failed} `}
      {errorText(failure, words) || common.noAnswer}
    </p>
  );
  return { attempt, notice };
}
