// Maven: org.apache.rocketmq:rocketmq-client:5.5.0
import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.*;
import org.apache.rocketmq.client.producer.*;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

public class OnceClassic {
  /** Stands for an outbox table: the payment's id, and the message. */
  static final Map<String, String> OUTBOX = new ConcurrentHashMap<>(Map.of("p-1", "10 EUR", "p-2", "25 EUR"));
  static final DefaultMQProducer PRODUCER = new DefaultMQProducer("shop");

  static void send(String topic, String key, String body) throws Exception {
    var message = new Message(topic, body.getBytes(UTF_8));
    message.putUserProperty("ONCE_KEY", key);
    PRODUCER.send(message, 10_000);
    System.out.println("sent " + key);
  }

  /** The argument is a name server, such as 127.0.0.1:9876. */
  public static void main(String[] args) throws Exception {
    PRODUCER.setNamesrvAddr(args[0]);
    PRODUCER.start();
    var consumer = new DefaultMQPushConsumer("booking");
    consumer.setNamesrvAddr(args[0]);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.subscribe("payments", "*");

    for (var id : OUTBOX.keySet()) {
      send("payments", id, OUTBOX.get(id));
      OUTBOX.remove(id); // only after the receipt
    }
    consumer.registerMessageListener((MessageListenerConcurrently) (payments, context) -> {
      try {
        for (var payment : payments) {
          var id = payment.getUserProperty("ONCE_REF");
          send("ledger", "book-" + id, "booked " + new String(payment.getBody(), UTF_8));
        }
        return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
      } catch (Exception error) {
        error.printStackTrace();
        return ConsumeConcurrentlyStatus.RECONSUME_LATER;
      }
    });
    consumer.start();
  }
}
