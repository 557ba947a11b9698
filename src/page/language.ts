/** The language of this browser, or the one that was chosen last. */
import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import { en, type Words, zh } from './words.ts';

const LANGUAGES = { en, zh } as const;
export type Language = keyof typeof LANGUAGES;
const KEPT_AS = 'mq-raft.language';

export const LanguageContext = createContext<Words>(en);
export const useWords = (): Words => useContext(LanguageContext);

export function wordsOf(language: Language): Words {
  return LANGUAGES[language];
}

export function firstLanguage(): Language {
  const wanted = kept() ?? navigator.language;
  return wanted.startsWith('zh') ? 'zh' : 'en';
}

export function keepLanguage(language: Language): void {
  try {
    localStorage.setItem(KEPT_AS, language);
  } catch (error) {
    // Without storage, the choice is not remembered.
    if (!(error instanceof DOMException)) throw error;
  }
}

function kept(): string | null {
  try {
    return localStorage.getItem(KEPT_AS);
  } catch (error) {
    if (!(error instanceof DOMException)) throw error;
    return null;
  }
}
