/** Preloaded into a broker: an OpenTelemetry SDK that prints each span to standard error. */
import {
  NodeTracerProvider,
  SimpleSpanProcessor,
  type SpanExporter,
} from '@opentelemetry/sdk-trace-node';

const printer: SpanExporter = {
  export: (spans, done) => {
    for (const span of spans)
      process.stderr.write(`span ${span.name} ${span.spanContext().traceId}\n`);
    done({ code: 0 });
  },
  shutdown: async () => undefined,
};

new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(printer)] }).register();
