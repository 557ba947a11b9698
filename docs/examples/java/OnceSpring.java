// Maven: org.apache.rocketmq:rocketmq-spring-boot-starter:2.3.6
import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.core.*;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.*;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.messaging.support.MessageBuilder;

@EnableAutoConfiguration
@RocketMQMessageListener(topic = "payments", consumerGroup = "booking")
public class OnceSpring implements CommandLineRunner, RocketMQListener<MessageExt> {
  /** Stands for an outbox table: the payment's id, and the message. */
  static final Map<String, String> OUTBOX = new ConcurrentHashMap<>(Map.of("p-1", "10 EUR", "p-2", "25 EUR"));
  @Autowired RocketMQTemplate template;

  void send(String topic, String key, String body) {
    template.syncSend(topic, MessageBuilder.withPayload(body).setHeader("ONCE_KEY", key).build(), 10_000);
    System.out.println("sent " + key);
  }

  public void run(String... args) {
    for (var id : OUTBOX.keySet()) {
      send("payments", id, OUTBOX.get(id));
      OUTBOX.remove(id); // only after the receipt
    }
  }

  public void onMessage(MessageExt payment) {
    var id = payment.getUserProperty("ONCE_REF");
    send("ledger", "book-" + id, "booked " + new String(payment.getBody(), UTF_8));
  }

  /** The argument is a name server, such as 127.0.0.1:9876. */
  public static void main(String[] args) {
    SpringApplication.run(OnceSpring.class, "--rocketmq.name-server=" + args[0], "--rocketmq.producer.group=shop");
  }
}
