/**
 * Lets the streams of a busy HTTP/2 session die in V8's young generation.
 *
 * Node keeps them in a `Map` and a `Set` that live as long as the session, with the effect that base/in-flight-map.ts
 * describes: most finished calls survive until a full collection. A fresh copy of each table breaks that chain.
 * The tables are private to Node. If a version hides them elsewhere, the session only costs more to collect.
 */
import type { Http2Session } from 'node:http2';
import { isMap, isSet } from 'node:util/types';

/** Well below the number of calls between two collections of the young generation. */
export const RENEWAL_STREAM_COUNT = 128;

export interface StreamTables {
  streams: Map<unknown, unknown>;
  pendingStreams: Set<unknown>;
}

export function renewStreamTables(session: Http2Session): void {
  const tables = streamTablesOf(session);
  if (tables === null) return;
  let streamCount = 0;
  session.on('stream', () => {
    // The size keeps the cost per call constant when many streams stay open.
    if (++streamCount < RENEWAL_STREAM_COUNT + tables.streams.size) return;
    streamCount = 0;
    tables.streams = copyOf(tables.streams);
    tables.pendingStreams = copyOf(tables.pendingStreams);
  });
}

export function streamTablesOf(session: Http2Session): StreamTables | null {
  const key = Object.getOwnPropertySymbols(session).find((each) => each.description === 'state');
  const state: Partial<StreamTables> | undefined = key && Reflect.get(session, key);
  const isKnown = isMap(state?.streams) && isSet(state.pendingStreams);
  return isKnown ? (state as StreamTables) : null;
}

/** Node uses subclasses of its own. */
function copyOf<Table extends object>(table: Table): Table {
  return Reflect.construct(table.constructor, [table]);
}
