// Maven: org.apache.rocketmq:rocketmq-client-java:5.2.2
import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.apis.*;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.producer.Producer;

public class OnceGrpc {
  /** Stands for an outbox table: the payment's id, and the message. */
  static final Map<String, String> OUTBOX = new ConcurrentHashMap<>(Map.of("p-1", "10 EUR", "p-2", "25 EUR"));
  static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();
  static Producer producer;

  static void send(String topic, String key, String body) throws ClientException {
    producer.send(PROVIDER.newMessageBuilder().setTopic(topic).addProperty("ONCE_KEY", key)
        .setBody(body.getBytes(UTF_8)).build());
    System.out.println("sent " + key);
  }

  /** The argument is a broker, such as 127.0.0.1:8081. */
  public static void main(String[] args) throws Exception {
    var configuration = ClientConfiguration.newBuilder().setEndpoints(args[0])
        .setRequestTimeout(Duration.ofSeconds(10)).build();
    producer = PROVIDER.newProducerBuilder().setClientConfiguration(configuration).build();
    var consumer = PROVIDER.newSimpleConsumerBuilder().setClientConfiguration(configuration)
        .setConsumerGroup("booking").setAwaitDuration(Duration.ofSeconds(5))
        .setSubscriptionExpressions(Map.of("payments", FilterExpression.SUB_ALL)).build();

    for (var id : OUTBOX.keySet()) {
      send("payments", id, OUTBOX.get(id));
      OUTBOX.remove(id); // only after the receipt
    }
    while (true) {
      for (var payment : consumer.receive(16, Duration.ofSeconds(30))) {
        var id = payment.getProperties().get("ONCE_REF");
        send("ledger", "book-" + id, "booked " + UTF_8.decode(payment.getBody()));
        consumer.ack(payment);
      }
    }
  }
}
