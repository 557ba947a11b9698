import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.MessageListener;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;

/** RocketMQ's gRPC client. Its simple consumer reads the dead letters of both protocols. */
public final class GrpcTraffic implements Traffic.Client {
  private static final String DEAD_PREFIX = "dead-";
  private static final Duration POLL_TIME = Duration.ofSeconds(5);
  private static final Duration INVISIBLE_TIME = Duration.ofSeconds(30);
  private static final int BATCH_SIZE = 16;
  private static final int PRIORITY_COUNT = 3;

  private final ClientServiceProvider provider = ClientServiceProvider.loadService();
  private final List<AutoCloseable> parts = new ArrayList<>();
  private final Producer producer;
  private volatile boolean isClosing;

  public GrpcTraffic(String endpoints) throws Exception {
    var configuration = ClientConfiguration.newBuilder().setEndpoints(endpoints).setRequestTimeout(Duration.ofSeconds(10))
        .setCredentialProvider(new StaticSessionCredentialsProvider(Traffic.user, Traffic.secret)).build();
    parts.add(provider.newPushConsumerBuilder().setClientConfiguration(configuration).setConsumerGroup("grpc")
        .setSubscriptionExpressions(all("plain", "ordered", "delayed", "transactional", "urgent", "once"))
        .setMessageListener(listener("grpc")).build());
    var lite = provider.newLitePushConsumerBuilder().setClientConfiguration(configuration).setConsumerGroup("lite")
        .bindTopic("lite").setMessageListener(listener("lite")).build();
    parts.add(lite);
    for (int key = 0; key < Traffic.KEY_COUNT; key++) lite.subscribeLite("session-" + key);
    var simple = provider.newSimpleConsumerBuilder().setClientConfiguration(configuration).setConsumerGroup("dead-letters")
        .setAwaitDuration(POLL_TIME).setSubscriptionExpressions(all(DEAD_PREFIX + "grpc", DEAD_PREFIX + "classic")).build();
    parts.add(simple);
    new Thread(() -> readDeadLetters(simple)).start();
    producer = provider.newProducerBuilder().setClientConfiguration(configuration).setTopics("transactional")
        .setTransactionChecker(view -> Traffic.Note.in(bodyOf(view)).kind().equals("rolledBack")
            ? TransactionResolution.ROLLBACK : TransactionResolution.COMMIT).build();
    parts.add(producer);
  }

  @Override
  public List<String> kinds() {
    return List.of("plain", "fifo", "delayed", "plain", "committed", "urgent", "plain", "fifo", "lite", "plain", "once", "checked", "rolledBack");
  }

  @Override
  public void send(List<Traffic.Note> notes) throws ClientException {
    Traffic.Note note = notes.get(0);
    var message = provider.newMessageBuilder().setTopic("plain").setTag(note.kind()).setKeys(note.id()).setBody(note.body());
    switch (note.kind()) {
      case "fifo" -> message.setTopic("ordered").setMessageGroup(note.sender() + "-" + note.key());
      case "delayed" -> message.setTopic("delayed").setDeliveryTimestamp(note.dueMs());
      case "urgent" -> message.setTopic("urgent").setPriority(note.key() % PRIORITY_COUNT);
      case "lite" -> message.setTopic("lite").setLiteTopic("session-" + note.key());
      case "once" -> message.setTopic("once").addProperty("ONCE_KEY", note.id());
      case "committed", "checked", "rolledBack" -> {
        var transaction = producer.beginTransaction();
        producer.send(message.setTopic("transactional").build(), transaction);
        if (note.kind().equals("committed")) transaction.commit();
        if (note.kind().equals("rolledBack")) transaction.rollback();
        return;
      }
      default -> { }
    }
    producer.send(message.build());
  }

  @Override
  public void close() throws Exception {
    isClosing = true;
    for (AutoCloseable part : parts) part.close();
  }

  private void readDeadLetters(SimpleConsumer consumer) {
    while (!isClosing) {
      try {
        for (MessageView view : consumer.receive(BATCH_SIZE, INVISIBLE_TIME)) {
          Traffic.say("dead", Traffic.Note.in(bodyOf(view)).id(), view.getTopic().substring(DEAD_PREFIX.length()));
          consumer.ack(view);
        }
      } catch (ClientException | RuntimeException failure) {
        Traffic.say("unheard", failure.toString().replaceAll("\\s+", " "));
        LockSupport.parkNanos(POLL_TIME.toNanos());
      }
    }
  }

  private static MessageListener listener(String group) {
    return view -> Traffic.consume(group, bodyOf(view), view.getMessageId().toString(), view.getDeliveryAttempt() == 1)
        ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE;
  }

  private static Map<String, FilterExpression> all(String... topics) {
    return Stream.of(topics).collect(Collectors.toMap(topic -> topic, topic -> FilterExpression.SUB_ALL));
  }

  private static byte[] bodyOf(MessageView view) {
    ByteBuffer buffer = view.getBody();
    byte[] body = new byte[buffer.remaining()];
    buffer.get(body);
    return body;
  }
}
