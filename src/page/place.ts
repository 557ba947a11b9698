/** The current view, kept in the URL fragment so that links and the back button work. */
import { useEffect, useState } from 'preact/hooks';
import { VIEWS, type View } from './view-names.ts';

export interface Place {
  readonly view: View;
  /** The topic or consumer group shown; empty for the list. */
  readonly name: string;
  readonly asks: Readonly<Record<string, string>>;
}

function placeOf(hash: string): Place {
  const [path = '', query = ''] = hash.replace(/^#\/?/, '').split('?');
  const [first = '', name = ''] = path.split('/');
  const isAccount = first === 'account' && name !== '';
  const view = isAccount ? first : (VIEWS.find((each) => each === first) ?? 'safety');
  return { view, name: decoded(name), asks: Object.fromEntries(new URLSearchParams(query)) };
}

function decoded(name: string): string {
  try {
    return decodeURIComponent(name);
  } catch (error) {
    if (!(error instanceof URIError)) throw error;
    return name;
  }
}

export function linkTo(view: View, name = '', asks: Readonly<Record<string, string>> = {}): string {
  const given = Object.entries(asks).filter(([, value]) => value !== '');
  const query = new URLSearchParams(given).toString();
  const path = name === '' ? view : `${view}/${encodeURIComponent(name)}`;
  return `#/${path}${query === '' ? '' : `?${query}`}`;
}

/** Stores filters and choices in the URL without adding history entries. */
export function stayWith(place: Place, asks: Readonly<Record<string, string>>): void {
  history.replaceState(null, '', linkTo(place.view, place.name, { ...place.asks, ...asks }));
  dispatchEvent(new HashChangeEvent('hashchange'));
}

export function usePlace(): Place {
  const [place, setPlace] = useState(() => placeOf(location.hash));
  useEffect(() => {
    const onChange = (): void => setPlace(placeOf(location.hash));
    addEventListener('hashchange', onChange);
    return () => removeEventListener('hashchange', onChange);
  }, []);
  return place;
}
