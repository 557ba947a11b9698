/** Phrases for why a node gave no answer. phrases.ts explains the form. */
export const SILENCE = {
  withErrorCode: '<cause> ({code})',
  leadsNoMore: 'it does not lead term {term}',
  noNodeAsked: 'no node was asked',
  answeredOtherwise: 'it sent an unexpected response',
  otherNodeAnswers: '{nodeId} answers at its address',
  connectionRefused: 'connection refused',
  connectionReset: 'the connection broke',
  noSuchHost: 'there is no such host',
  hostUnreachable: 'the host is unreachable',
  networkUnreachable: 'the network is unreachable',
  hostSilent: 'the host does not answer',
  notANameServerPort:
    'this is not the port of a name server (9876 by default); give brokers with --endpoints',
  connectionNotAccepted:
    'the connection was not accepted; check TLS and the port (by default 10912 for a broker, 9876 for a name server)',
  callCancelled: 'The call to {address} was cancelled',
  sentNoAnswer: '{address} sent no answer',
  notARaftPort:
    '{address} is not the raft port of a broker (10912 by default), but perhaps its client port',
  didNotAnswer: '{address} did not answer: <why>',
  readsTooSlowly: 'it reads too slowly',
  nodeCloses: 'this node is shutting down',
  callUnknown: 'its version does not know the call',
  leadsNotInTerm: 'It does not lead term {term}',
  addressUnknown: 'It has never connected to another node, so its address is unknown',
  auditDamaged: 'damaged or altered records: {count}. Run mq-raft audit verify there',
  groupAnswers:
    'broker group {brokerGroup} answers, or after `mq-raft cluster declare-lost` if it is gone for good',
  nameServerAnswers: 'a name server answers',
} as const;
