import io.nats.client.Connection;
import io.nats.client.JetStream;
import io.nats.client.JetStreamApiException;
import io.nats.client.MessageConsumer;
import io.nats.client.Nats;
import io.nats.client.Options;
import io.nats.client.PublishOptions;
import io.nats.client.api.ConsumerConfiguration;
import io.nats.client.api.StorageType;
import io.nats.client.api.StreamConfiguration;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.Consumer;

/**
 * The client of NATS with its defaults. Each message has an id, which JetStream checks for duplicates. A client's topics are the
 * subjects of one stream, which is named after the first.
 */
public final class NatsClient implements Load.Client {
  private static final int REPLICA_COUNT = 3;
  private static final int CREATE_ATTEMPTS_MAX = 50;
  private static final long RETRY_PAUSE_MS = 200;

  private final String leaderAddress;
  private final Connection connection;
  private final JetStream stream;
  private int backlogReadCount;

  /** Sends go straight to the leader of the stream. A server's name is its port. */
  public NatsClient(String address, List<String> topics) throws Exception {
    this(address.replaceFirst("\\d+$", createStream(address, topics)));
  }

  private NatsClient(String leaderAddress) throws Exception {
    this.leaderAddress = leaderAddress;
    connection = connect(leaderAddress);
    stream = connection.jetStream();
  }

  @Override
  public Load.Client another(List<String> topics) throws Exception {
    return new NatsClient(leaderAddress);
  }

  @Override
  public void send(Load.Outgoing message, Consumer<Throwable> done) {
    stream.publishAsync(message.topic(), message.body(), PublishOptions.builder().messageId(message.key()).build())
        .whenComplete((ack, failure) -> done.accept(failure));
  }

  @Override
  public void listen(Consumer<ByteBuffer> onBody) throws Exception {
    var configuration = ConsumerConfiguration.builder().durable(Load.PACED_TOPIC).filterSubject(Load.PACED_TOPIC).build();
    consume(Load.TOPIC, configuration, onBody);
  }

  /** Each reading has a new durable consumer. */
  @Override
  public void readBacklog(Load.Reading reading) throws Exception {
    String name = Load.BACKLOG_TOPIC + backlogReadCount++;
    var consumer = consume(Load.BACKLOG_TOPIC, ConsumerConfiguration.builder().durable(name).build(), body -> reading.onMessage());
    reading.awaitEnd();
    consumer.close();
    connection.jetStreamManagement().deleteConsumer(Load.BACKLOG_TOPIC, name);
  }

  private MessageConsumer consume(String streamName, ConsumerConfiguration configuration, Consumer<ByteBuffer> onBody) throws Exception {
    return connection.getStreamContext(streamName).createOrUpdateConsumer(configuration).consume(message -> {
      onBody.accept(ByteBuffer.wrap(message.getData()));
      message.ack();
    });
  }

  private static Connection connect(String address) throws Exception {
    return Nats.connect(Options.builder().server(address).opentls().userInfo(Load.user, Load.secret).build());
  }

  /** Fails until all servers have joined. Returns the name of the leader. */
  private static String createStream(String address, List<String> topics) throws Exception {
    Connection connection = connect(address);
    var configuration = StreamConfiguration.builder().name(topics.get(0)).subjects(topics)
        .storageType(StorageType.File).replicas(REPLICA_COUNT).build();
    for (int attempt = 1; ; attempt++) {
      try {
        String leader = connection.jetStreamManagement().addStream(configuration).getClusterInfo().getLeader();
        connection.close();
        return leader;
      } catch (IOException | JetStreamApiException refusal) {
        if (attempt == CREATE_ATTEMPTS_MAX) throw refusal;
        Thread.sleep(RETRY_PAUSE_MS);
      }
    }
  }
}
