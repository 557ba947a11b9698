import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.producer.Producer;

/** RocketMQ's gRPC client with its defaults, but with TLS only when it has a user. It consumes as a simple consumer. */
public final class GrpcClient implements Load.Client {
  private static final int POLLER_COUNT = 8;
  private static final int BATCH_SIZE = 32;
  /** The least that RocketMQ's proxy accepts. */
  private static final Duration POLL_TIME = Duration.ofSeconds(5);
  private static final Duration INVISIBLE_TIME = Duration.ofMinutes(5);
  /** A cold proxy needs more than the default of three seconds. */
  private static final Duration REQUEST_TIME = Duration.ofSeconds(10);

  private final ClientServiceProvider provider = ClientServiceProvider.loadService();
  private final ClientConfiguration configuration;
  private final Producer producer;

  public GrpcClient(String endpoints) throws ClientException {
    var builder = ClientConfiguration.newBuilder().setEndpoints(endpoints).enableSsl(Load.user != null).setRequestTimeout(REQUEST_TIME);
    if (Load.user != null) builder.setCredentialProvider(new StaticSessionCredentialsProvider(Load.user, Load.secret));
    configuration = builder.build();
    producer = provider.newProducerBuilder().setClientConfiguration(configuration).setTopics(Load.TOPIC).build();
  }

  @Override
  public void send(String key, byte[] body, Consumer<Throwable> done) {
    producer.sendAsync(provider.newMessageBuilder().setTopic(Load.TOPIC).setKeys(key).setBody(body).build())
        .whenComplete((receipt, failure) -> done.accept(failure));
  }

  /** A message counts when its acknowledgement has succeeded. */
  @Override
  public AutoCloseable consume(String way, Runnable onMessage) throws ClientException {
    SimpleConsumer consumer = provider.newSimpleConsumerBuilder().setClientConfiguration(configuration).setConsumerGroup(way)
        .setAwaitDuration(POLL_TIME).setSubscriptionExpressions(Map.of(Load.TOPIC, FilterExpression.SUB_ALL)).build();
    Pollers pollers = new Pollers(POLLER_COUNT, () -> {
      CompletableFuture<?>[] acks = consumer.receive(BATCH_SIZE, INVISIBLE_TIME).stream()
          .map(message -> consumer.ackAsync(message).thenRun(onMessage)).toArray(CompletableFuture<?>[]::new);
      CompletableFuture.allOf(acks).get();
    });
    return () -> {
      pollers.stop();
      consumer.close();
    };
  }
}
