/** The peer service's only method. It carries raw frames, which peer sessions encode and check. */
import type { ChannelOptions, ServerOptions, ServiceDefinition } from '@grpc/grpc-js';
import {
  FLOW_WINDOW_SIZE_BYTES,
  FRAME_SIZE_BYTES_MAX,
  KEEPALIVE_INTERVAL_MS,
  KEEPALIVE_TIMEOUT_MS,
  PORT_KEEPALIVE_INTERVAL_MS,
} from '../limits.ts';

/** With these options both ends notice a silent peer, and the largest frame passes. */
const COMMON_OPTIONS = {
  'grpc.keepalive_timeout_ms': KEEPALIVE_TIMEOUT_MS,
  'grpc.max_receive_message_length': FRAME_SIZE_BYTES_MAX,
  'grpc.max_send_message_length': FRAME_SIZE_BYTES_MAX,
  'grpc-node.flow_control_window': FLOW_WINDOW_SIZE_BYTES,
} as const;

/** Options for the server that carries the peer service. */
export const PEER_SERVER_OPTIONS: ServerOptions = {
  ...COMMON_OPTIONS,
  'grpc.keepalive_time_ms': PORT_KEEPALIVE_INTERVAL_MS,
};

export const PEER_CHANNEL_OPTIONS: ChannelOptions = {
  ...COMMON_OPTIONS,
  'grpc.keepalive_time_ms': KEEPALIVE_INTERVAL_MS,
  'grpc.keepalive_permit_without_calls': 1,
  // A new channel opens a new connection, and shares no state with an earlier one.
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_retries': 0,
  'grpc.enable_http_proxy': 0,
};

export const PEER_STREAM_PATH = '/mqraft.Peer/Stream';

export function peerServiceDefinition(): ServiceDefinition {
  const asIs = (frame: Buffer): Buffer => frame;
  return {
    stream: {
      path: PEER_STREAM_PATH,
      requestStream: true,
      responseStream: true,
      requestSerialize: asIs,
      requestDeserialize: asIs,
      responseSerialize: asIs,
      responseDeserialize: asIs,
    },
  };
}
