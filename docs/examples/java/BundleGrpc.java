// Maven: org.apache.rocketmq:rocketmq-client-java:5.2.2
import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import org.apache.rocketmq.client.apis.*;

public class BundleGrpc {
  /** An application writes these lines with its JSON library. */
  static final String PAYMENT = """
      {"topic": "debits", "body": "-10 EUR", "messageGroup": "ann"}
      {"topic": "credits", "body": "10 EUR", "messageGroup": "bob"}
      {"topic": "audit", "body": "ann pays bob", "keys": ["p-1"]}
      """;

  /** The argument is a broker, such as 127.0.0.1:8081. */
  public static void main(String[] args) throws Exception {
    var provider = ClientServiceProvider.loadService();
    var configuration = ClientConfiguration.newBuilder().setEndpoints(args[0])
        .setRequestTimeout(Duration.ofSeconds(10)).build();
    try (var producer = provider.newProducerBuilder().setClientConfiguration(configuration).build()) {
      var bundle = provider.newMessageBuilder().setTopic("%BUNDLE%").setBody(PAYMENT.getBytes(UTF_8));
      System.out.println("stored " + producer.send(bundle.build()).getMessageId());
    }
  }
}
