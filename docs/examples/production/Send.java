// Maven: org.apache.rocketmq:rocketmq-client-java:5.2.2
import static java.nio.charset.StandardCharsets.UTF_8;

import org.apache.rocketmq.client.apis.*;

public class Send {
  public static void main(String[] args) throws Exception {
    var provider = ClientServiceProvider.loadService();
    var configuration = ClientConfiguration.newBuilder() // TLS is the default
        .setEndpoints("10.0.0.1:8081;10.0.0.2:8081;10.0.0.3:8081")
        .setCredentialProvider(new StaticSessionCredentialsProvider("shop", System.getenv("SECRET")))
        .build();
    try (var producer = provider.newProducerBuilder().setClientConfiguration(configuration).setTopics("orders").build()) {
      var message = provider.newMessageBuilder().setTopic("orders").setBody("from Java".getBytes(UTF_8)).build();
      System.out.println("sent " + producer.send(message).getMessageId());
    }
    System.exit(0);
  }
}
