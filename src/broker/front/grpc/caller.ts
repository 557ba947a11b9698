/**
 * The caller, read from the metadata of a call. Only the client id is required. `x-mq-language` is free text (the Node client
 * sends HTTP). Signatures are checked in credentials.ts.
 */
import type { IncomingCall, Metadata } from '../../../rpc/http2/service.ts';
import { NAME_LIMITS } from '../../common/limits/metadata.ts';
import { normalizedPeer } from './addresses.ts';
import type { ClientSoftware } from './dialing.ts';
import { MetadataNote } from './metadata-note.ts';
import { CODE, StatusError } from './status-codes.ts';

/** Bounds the search for repetitions, which can be quadratic. Three attempts with the longest client id fit. */
const REPEATED_LENGTH_MAX = 1_024;

export interface Caller {
  readonly clientId: string;
  /** Default for resources that name no namespace; empty for none. */
  readonly namespace: string;
  /** `ip:port` of the other end. */
  readonly peer: string;
  readonly software: ClientSoftware;
}

/** The transport drops every header that is not listed. */
export const CALLER_HEADERS = [
  'x-mq-client-id',
  'x-mq-namespace',
  'x-mq-language',
  'x-mq-client-version',
  'user-agent',
] as const;

/** Calls of one connection share their metadata while it repeats. */
const callers = new MetadataNote<Caller>();

/** @throws StatusError without a usable client id. */
export function callerOf(call: IncomingCall): Caller {
  const known = callers.get(call.metadata);
  if (known !== undefined) return known;
  const caller = readCaller(call);
  callers.set(call.metadata, caller);
  return caller;
}

function readCaller(call: IncomingCall): Caller {
  const clientId = headerText(call.metadata, 'x-mq-client-id');
  if (clientId === '') {
    throw new StatusError(CODE.clientIdRequired, 'The header x-mq-client-id is missing or blank');
  }
  const { clientIdLengthMax } = NAME_LIMITS;
  if (clientId.length > clientIdLengthMax) {
    throw new StatusError(
      CODE.badRequest,
      `The client id has ${clientId.length} characters; at most ${clientIdLengthMax} are allowed`,
    );
  }
  return {
    clientId,
    namespace: headerText(call.metadata, 'x-mq-namespace'),
    peer: normalizedPeer(call.getPeer()),
    software: {
      language: headerText(call.metadata, 'x-mq-language'),
      version: headerText(call.metadata, 'x-mq-client-version'),
      grpcLibrary: headerText(call.metadata, 'user-agent'),
      isEncrypted: headerText(call.metadata, ':scheme') === 'https',
    },
  };
}

function headerText(metadata: Metadata, name: (typeof CALLER_HEADERS)[number] | ':scheme'): string {
  return withoutRepeats(metadata.get(name)[0]?.trim() ?? '');
}

/**
 * The Go client adds all its headers again at each retry of a send, and the transport joins equal names with ", ".
 * A value may contain commas of its own, so only exact repetitions are removed.
 */
function withoutRepeats(text: string): string {
  if (!text.includes(',') || text.length > REPEATED_LENGTH_MAX) return text;
  if (/^[, ]+$/.test(text)) return '';
  const joined = `${text}, `;
  // The first place where a text recurs in two copies of itself is its shortest period.
  const period = (joined + joined).indexOf(joined, 1);
  return joined.slice(0, period - ', '.length);
}
