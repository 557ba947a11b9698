// Maven: org.apache.rocketmq:rocketmq-client:5.5.0
import static java.nio.charset.StandardCharsets.UTF_8;

import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;

public class BundleClassic {
  /** An application writes these lines with its JSON library. */
  static final String PAYMENT = """
      {"topic": "debits", "body": "-10 EUR", "messageGroup": "ann"}
      {"topic": "credits", "body": "10 EUR", "messageGroup": "bob"}
      {"topic": "audit", "body": "ann pays bob", "keys": ["p-1"]}
      """;

  /** The argument is a name server, such as 127.0.0.1:9876. */
  public static void main(String[] args) throws Exception {
    var producer = new DefaultMQProducer("shop");
    producer.setNamesrvAddr(args[0]);
    producer.start();
    try {
      var bundle = new Message("%BUNDLE%", PAYMENT.getBytes(UTF_8));
      System.out.println("stored " + producer.send(bundle, 10_000).getMsgId());
    } finally {
      producer.shutdown();
    }
  }
}
