import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Kafka's producer with its defaults, which include acks=all, except that it does not linger. */
public final class KafkaClient implements Load.Client {
  private static final int PARTITION_COUNT = 4;
  /** The first one leads all partitions, as one broker leads all queues of a group. Kafka then batches more. */
  private static final List<Integer> REPLICAS = List.of(0, 1, 2);

  private final KafkaProducer<String, byte[]> producer;

  public KafkaClient(String servers) throws Exception {
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", servers))) {
      Map<Integer, List<Integer>> partitions =
          IntStream.range(0, PARTITION_COUNT).boxed().collect(Collectors.toMap(id -> id, id -> REPLICAS));
      admin.createTopics(List.of(new NewTopic(Load.TOPIC, partitions))).all().get();
    }
    Map<String, Object> settings = Map.of("bootstrap.servers", servers, "linger.ms", 0);
    producer = new KafkaProducer<>(settings, new StringSerializer(), new ByteArraySerializer());
  }

  @Override
  public void send(String key, byte[] body, Consumer<Throwable> done) {
    producer.send(new ProducerRecord<>(Load.TOPIC, key, body), (place, failure) -> done.accept(failure));
  }

  @Override
  public AutoCloseable consume(String way, Runnable onMessage) {
    throw new IllegalArgumentException("Kafka is compared for sending only");
  }
}
