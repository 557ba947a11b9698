import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.producer.Producer;

/** RocketMQ's gRPC client with its defaults. It listens as a push consumer, and receives a backlog as a simple consumer. */
public final class GrpcClient implements Load.Client {
  private static final int BATCH_SIZE = 32;
  private static final Duration POLL_TIME = Duration.ofSeconds(5);
  private static final Duration INVISIBLE_TIME = Duration.ofMinutes(5);
  /** A cold client needs more than the default of three seconds. */
  private static final Duration REQUEST_TIME = Duration.ofSeconds(10);

  private final ClientServiceProvider provider = ClientServiceProvider.loadService();
  private final ExecutorService pollers = Executors.newCachedThreadPool();
  private final String endpoints;
  private final ClientConfiguration configuration;
  private final String topic;
  private Producer producer;
  private SimpleConsumer consumer;

  public GrpcClient(String endpoints, List<String> topics) throws ClientException {
    this.endpoints = endpoints;
    configuration = ClientConfiguration.newBuilder().setEndpoints(endpoints).setRequestTimeout(REQUEST_TIME)
        .setCredentialProvider(new StaticSessionCredentialsProvider(Load.user, Load.secret)).build();
    topic = topics.get(0);
    producer = newProducer();
  }

  private Producer newProducer() throws ClientException {
    return provider.newProducerBuilder().setClientConfiguration(configuration).setTopics(topic).build();
  }

  private SimpleConsumer newConsumer() throws ClientException {
    return provider.newSimpleConsumerBuilder().setClientConfiguration(configuration).setConsumerGroup(Load.TOPIC)
        .setAwaitDuration(POLL_TIME).setSubscriptionExpressions(Map.of(Load.TOPIC, FilterExpression.SUB_ALL)).build();
  }

  /** Each entry of a route has two addresses. The client keeps its choice, which gives the leader none, a third or two thirds of its calls. */
  @Override
  public void redraw() throws Exception {
    producer.close();
    producer = newProducer();
    if (consumer == null) return;
    consumer.close();
    consumer = newConsumer();
  }

  @Override
  public Load.Client another(List<String> topics) throws ClientException {
    return new GrpcClient(endpoints, topics);
  }

  @Override
  public void send(Load.Outgoing message, Consumer<Throwable> done) {
    var builder = provider.newMessageBuilder().setTopic(message.topic()).setKeys(message.key()).setBody(message.body());
    if (message.messageGroup() != null) builder.setMessageGroup(message.messageGroup());
    producer.sendAsync(builder.build()).whenComplete((receipt, failure) -> done.accept(failure));
  }

  @Override
  public void listen(Consumer<ByteBuffer> onBody) throws ClientException {
    provider.newPushConsumerBuilder().setClientConfiguration(configuration).setConsumerGroup(Load.PACED_TOPIC)
        .setSubscriptionExpressions(Map.of(Load.PACED_TOPIC, FilterExpression.SUB_ALL))
        .setMessageListener(message -> {
          onBody.accept(message.getBody());
          return ConsumeResult.SUCCESS;
        }).build();
  }

  /** Each thread waits for the acknowledgements of its batch before it polls again. */
  @Override
  public int receive(int count, int pollerCount) throws Exception {
    if (consumer == null) consumer = newConsumer();
    AtomicInteger receivedCount = new AtomicInteger();
    Callable<Void> poller = () -> {
      while (receivedCount.get() < count) {
        CompletableFuture<?>[] acks =
            consumer.receive(BATCH_SIZE, INVISIBLE_TIME).stream().map(consumer::ackAsync).toArray(CompletableFuture<?>[]::new);
        if (acks.length == 0) throw new IllegalStateException("The backlog is used up");
        receivedCount.addAndGet(acks.length);
        CompletableFuture.allOf(acks).get();
      }
      return null;
    };
    for (Future<Void> each : pollers.invokeAll(Collections.nCopies(pollerCount, poller))) each.get();
    return receivedCount.get();
  }
}
