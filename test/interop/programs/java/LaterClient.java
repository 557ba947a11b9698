import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.PrintStream;
import java.time.Duration;
import java.util.Map;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;

/**
 * The mode `later` of foreign-client.ts, where the arguments and the lines of the output are described: older versions of
 * the Java client have no recall.
 */
public final class LaterClient {
  private static final int COUNT = 60;
  private static final long AHEAD_MS = 8_000;
  private static final long PERIOD_MS = 50;
  private static final PrintStream OUT = new PrintStream(System.out, true, UTF_8);

  public static void main(String[] args) throws Exception {
    String topic = args[3];
    var provider = ClientServiceProvider.loadService();
    var configuration = ClientConfiguration.newBuilder().setEndpoints(args[1]).enableSsl(args[2].equals("tls"))
        .setRequestTimeout(Duration.ofSeconds(20)).build();
    try (var producer = provider.newProducerBuilder().setClientConfiguration(configuration).setTopics(topic).build()) {
      long firstAtMs = System.currentTimeMillis() + AHEAD_MS;
      for (int i = 0; i < COUNT; i++) {
        String body = "later " + i;
        var receipt = producer.send(provider.newMessageBuilder().setTopic(topic).setBody(body.getBytes(UTF_8))
            .setDeliveryTimestamp(firstAtMs + i * PERIOD_MS).build());
        if (i % 5 == 0) {
          producer.recallMessage(topic, receipt.getRecallHandle());
          OUT.println("recalled\t" + receipt.getMessageId());
        } else OUT.println("sent\t" + receipt.getMessageId() + "\t" + body);
      }
    }
    OUT.println("stopped");
    var consumer = provider.newPushConsumerBuilder().setClientConfiguration(configuration)
        .setConsumerGroup(topic + "-push").setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL))
        .setMessageListener(view -> {
          OUT.println(String.join("\t", "received", "push", view.getMessageId().toString(),
              String.valueOf(view.getDeliveryAttempt()), "", "", UTF_8.decode(view.getBody()).toString()));
          return ConsumeResult.SUCCESS;
        }).build();
    while (System.in.read() >= 0) continue;
    consumer.close();
    OUT.println("closed");
  }
}
