/** The frame of the page: the serving node, the menu and the current view. */

import { render, type VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ReadOnly } from './act.tsx';
import type { Session } from './api.ts';
import { SESSION_CHANGED, useAnswer } from './ask.ts';
import { plainText } from './format.ts';
import { LackingLastChange } from './lacking.tsx';
import {
  firstLanguage,
  keepLanguage,
  type Language,
  LanguageContext,
  useWords,
  wordsOf,
} from './language.ts';
import { OtherNodes } from './other-nodes.tsx';
import { Answered } from './parts.tsx';
import { linkTo, type Place, usePlace } from './place.ts';
import { returnFromProvider } from './provider-visit.ts';
import { SessionContext } from './session.ts';
import { type MenuView, VIEWS } from './view-names.ts';
import { Accounting } from './views/accounting.tsx';
import { Audit } from './views/audit.tsx';
import { Clients } from './views/clients.tsx';
import { DelayedOf } from './views/delayed.tsx';
import { Group, Groups } from './views/groups.tsx';
import { Letters, LettersOf } from './views/letters.tsx';
import { Messages } from './views/messages.tsx';
import { Operations } from './views/operations.tsx';
import { Placement } from './views/placement.tsx';
import { Quotas } from './views/quotas.tsx';
import { Safety } from './views/safety.tsx';
import { Settings } from './views/settings.tsx';
import { Account, ProviderOutcome, SignIn } from './views/sign-in.tsx';
import { Sites } from './views/sites.tsx';
import { Topic } from './views/topic.tsx';
import { Topics } from './views/topics.tsx';
import { Users } from './views/users.tsx';
import { Waiting } from './views/waiting.tsx';

/** A restarted broker has a new token. */
const SESSION_PERIOD_MS = 10_000;

const providerOutcome = returnFromProvider();

function Page(): VNode {
  const [language, setLanguage] = useState<Language>(firstLanguage);
  const words = wordsOf(language);
  const place = usePlace();
  const live = useAnswer('session', {}, SESSION_PERIOD_MS);
  const { answer: session, refresh } = live;
  const mustSignIn = session?.mustSignIn === true;
  useEffect(() => {
    addEventListener(SESSION_CHANGED, refresh);
    return () => removeEventListener(SESSION_CHANGED, refresh);
  }, []);
  const switchLanguage = (): void => {
    const other = language === 'en' ? 'zh' : 'en';
    keepLanguage(other);
    setLanguage(other);
  };
  useEffect(() => {
    document.documentElement.lang = words.locale;
  }, [words]);
  useHeadline(place, mustSignIn ? words.account.signIn : words.views[menuViewOf(place)], session);
  return (
    <LanguageContext.Provider value={words}>
      <SessionContext.Provider value={session}>
        <button type="button" class="skip" onClick={focusHeadline}>
          {words.common.skip}
        </button>
        <Side place={place} session={session} onLanguage={switchLanguage} />
        <main>
          {session === null && <Answered live={live}>{() => null}</Answered>}
          {session !== null && !mustSignIn && (
            <OtherNodes session={session} isSilent={live.error?.message === ''} />
          )}
          {providerOutcome !== null && <ProviderOutcome outcome={providerOutcome} />}
          <LackingLastChange />
          {mustSignIn && <SignIn />}
          {session !== null && !mustSignIn && <Shown key={session.user} place={place} />}
          {!mustSignIn && <Foot session={session} />}
        </main>
      </SessionContext.Provider>
    </LanguageContext.Provider>
  );
}

function menuViewOf({ view }: Place): MenuView {
  return view === 'account' ? 'topics' : view;
}

function focusHeadline(): void {
  document.querySelector<HTMLElement>('main h1')?.focus();
}

/** Announces a change of view to screen readers. */
function useHeadline({ name, view }: Place, title: string, session: Session | null): void {
  const [isFirst, setFirst] = useState(true);
  const cluster = session?.clusterId ?? 'mq-raft';
  useEffect(() => {
    document.title = `${name === '' ? title : plainText(name)} · ${cluster}`;
  }, [name, title, cluster]);
  // Only a step to another view moves the focus.
  useEffect(() => {
    if (isFirst) setFirst(false);
    else focusHeadline();
  }, [view, name]);
}

function Side({
  onLanguage,
  place,
  session,
}: {
  readonly place: Place;
  readonly session: Session | null;
  readonly onLanguage: () => void;
}): VNode {
  const { common, otherLanguage, views } = useWords();
  // On a phone the menu is one line, wider than the screen.
  useEffect(() => {
    const current = document.querySelector('.side [aria-current]');
    current?.scrollIntoView({ block: 'nearest', inline: 'center' });
  }, [place.view]);
  return (
    <header class="side">
      <p class="brand">
        <img src="/icon.svg" alt="" width="28" height="28" />
        <span>
          mq-raft
          {session !== null && <small>{common.cluster(session.clusterId)}</small>}
        </span>
      </p>
      <nav aria-label={common.menu} hidden={session?.mustSignIn === true}>
        {VIEWS.map((view) => (
          <a
            key={view}
            href={linkTo(view)}
            aria-current={view === menuViewOf(place) ? 'page' : undefined}
          >
            {views[view]}
          </a>
        ))}
      </nav>
      <Account key={session?.user} />
      <button type="button" class="plain language" onClick={onLanguage}>
        {otherLanguage}
      </button>
    </header>
  );
}

function Foot({ session }: { readonly session: Session | null }): VNode {
  const { common } = useWords();
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  return (
    <footer>
      {session !== null && <span>{common.seenFrom(session.nodeId, session.version)}</span>}
      <span>{common.timesOf(timeZone)}</span>
      {session?.token === null && <ReadOnly />}
    </footer>
  );
}

function Shown({ place }: { readonly place: Place }): VNode {
  const { name, view } = place;
  switch (view) {
    case 'topics':
      return name === '' ? <Topics place={place} /> : <Topic key={name} name={name} />;
    case 'account':
      return <Accounting key={name} place={place} />;
    case 'groups':
      return name === '' ? <Groups place={place} /> : <Group key={name} name={name} />;
    case 'messages':
      return <Messages place={place} />;
    case 'letters':
      return name === '' ? <Letters place={place} /> : <LettersOf key={name} place={place} />;
    case 'waiting':
      return name === '' ? <Waiting /> : <DelayedOf key={name} place={place} />;
    case 'clients':
      return <Clients place={place} />;
    case 'placement':
      return <Placement place={place} />;
    case 'sites':
      return <Sites />;
    case 'users':
      return <Users place={place} />;
    case 'quotas':
      return <Quotas place={place} />;
    case 'settings':
      return <Settings />;
    case 'operations':
      return <Operations place={place} />;
    case 'audit':
      return <Audit place={place} />;
    case 'safety':
      return <Safety />;
  }
}

const root = document.getElementById('page');
if (root !== null) render(<Page />, root);
