import java.util.Map;
import java.util.function.Consumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Kafka's producer with its defaults, which include acks=all, except that it does not linger. */
public final class KafkaClient implements Load.Client {
  private final KafkaProducer<String, byte[]> producer;

  public KafkaClient(String servers) {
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
