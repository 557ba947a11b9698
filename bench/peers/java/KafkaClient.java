import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Kafka's client with its defaults, which include acks=all and linger.ms=5. Its address is {@code SERVERS;CA_FILE;synced} or
 * {@code SERVERS;CA_FILE;default}. Each of the two has its own topics, so they can share a cluster.
 */
public final class KafkaClient implements Load.Client {
  /** The first one leads all partitions, as one broker leads all queues of a group. Kafka then batches more. */
  private static final List<Integer> REPLICAS = List.of(0, 1, 2);
  private static final Duration POLL_TIME = Duration.ofSeconds(30);

  private final Map<String, Object> common;
  private final String mode;
  private final KafkaProducer<String, byte[]> producer;
  private KafkaConsumer<String, byte[]> backlogConsumer;

  public KafkaClient(String address, List<String> topics) throws Exception {
    this(settingsOf(address), address.split(";")[2]);
    Map<String, String> settings = mode.equals("synced") ? Map.of("flush.messages", "1") : Map.of();
    // A partition is a set of files, so the many topics have one each.
    int partitionCount = topics.get(0).startsWith(Load.WIDE_TOPIC_PREFIX) ? 1 : Load.QUEUE_COUNT;
    Map<Integer, List<Integer>> partitions = IntStream.range(0, partitionCount).boxed().collect(Collectors.toMap(id -> id, id -> REPLICAS));
    try (Admin admin = Admin.create(common)) {
      admin.createTopics(topics.stream().map(topic -> new NewTopic(nameOf(topic), partitions).configs(settings)).toList()).all().get();
    }
  }

  private KafkaClient(Map<String, Object> common, String mode) {
    this.common = common;
    this.mode = mode;
    producer = new KafkaProducer<>(common, new StringSerializer(), new ByteArraySerializer());
  }

  private static Map<String, Object> settingsOf(String address) {
    String login = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"%s\" password=\"%s\";";
    return Map.of(
        "bootstrap.servers", address.split(";")[0],
        "security.protocol", "SASL_SSL",
        "sasl.mechanism", "PLAIN",
        "sasl.jaas.config", login.formatted(Load.user, Load.secret),
        "ssl.truststore.type", "PEM",
        "ssl.truststore.location", address.split(";")[1]);
  }

  @Override
  public Load.Client another(List<String> topics) {
    return new KafkaClient(common, mode);
  }

  @Override
  public void send(Load.Outgoing message, Consumer<Throwable> done) {
    producer.send(new ProducerRecord<>(nameOf(message.topic()), message.key(), message.body()), (place, failure) -> done.accept(failure));
  }

  @Override
  public void listen(Consumer<ByteBuffer> onBody) {
    var consumer = consumerOf(Load.PACED_TOPIC);
    consumer.subscribe(List.of(nameOf(Load.PACED_TOPIC)));
    new Thread(() -> {
      for (;;) consumer.poll(POLL_TIME).forEach(record -> onBody.accept(ByteBuffer.wrap(record.value())));
    }).start();
  }

  /** One consumer goes back for each reading, because a new one would need a handshake and seconds to join its group. */
  @Override
  public void readBacklog(Load.Reading reading) throws InterruptedException {
    if (backlogConsumer == null) {
      backlogConsumer = consumerOf(Load.BACKLOG_TOPIC);
      backlogConsumer.assign(IntStream.range(0, Load.QUEUE_COUNT).mapToObj(id -> new TopicPartition(nameOf(Load.BACKLOG_TOPIC), id)).toList());
    }
    backlogConsumer.seekToBeginning(backlogConsumer.assignment());
    while (reading.missingCount() > 0) {
      var records = backlogConsumer.poll(POLL_TIME);
      if (records.isEmpty()) throw new IllegalStateException(reading.missingCount() + " messages did not come");
      records.forEach(record -> reading.onMessage());
    }
    reading.awaitEnd();
  }

  private KafkaConsumer<String, byte[]> consumerOf(String topic) {
    Map<String, Object> settings = new HashMap<>(common);
    settings.putAll(Map.of("group.id", nameOf(topic), "auto.offset.reset", "earliest"));
    return new KafkaConsumer<>(settings, new StringDeserializer(), new ByteArrayDeserializer());
  }

  private String nameOf(String topic) {
    return topic + "-" + mode;
  }
}
