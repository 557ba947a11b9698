import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.PrintStream;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.message.MessageView;

/**
 * The mode `kinds` of foreign-client.ts, where the arguments and the lines of the output are described: priorities and lite
 * topics, which older versions of the Java client do not have.
 */
public final class KindsClient {
  private static final Duration INVISIBLE = Duration.ofSeconds(30);
  private static final PrintStream OUT = new PrintStream(System.out, true, UTF_8);

  private static void say(String way, MessageView view) {
    OUT.println(String.join("\t", "received", way, view.getMessageId().toString(),
        String.valueOf(view.getDeliveryAttempt()), "", "", UTF_8.decode(view.getBody()).toString()));
  }

  public static void main(String[] args) throws Exception {
    String urgent = args[3] + "-urgent";
    String lite = args[3] + "-lite";
    var provider = ClientServiceProvider.loadService();
    var configuration = ClientConfiguration.newBuilder().setEndpoints(args[1]).enableSsl(args[2].equals("tls"))
        .setRequestTimeout(Duration.ofSeconds(20)).build();
    try (var producer = provider.newProducerBuilder().setClientConfiguration(configuration).build()) {
      for (int priority : new int[] {1, 9, 5}) {
        producer.send(provider.newMessageBuilder().setTopic(urgent).setPriority(priority)
            .setBody(("level " + priority).getBytes(UTF_8)).build());
      }
      producer.send(provider.newMessageBuilder().setTopic(urgent).setBody("none".getBytes(UTF_8)).build());
      try (var consumer = provider.newSimpleConsumerBuilder().setClientConfiguration(configuration)
          .setConsumerGroup("operator").setSubscriptionExpressions(Map.of(urgent, FilterExpression.SUB_ALL))
          .setAwaitDuration(Duration.ofSeconds(5)).build()) {
        for (int left = 4; left > 0;) {
          for (var view : consumer.receive(1, INVISIBLE)) {
            say("simple", view);
            consumer.ack(view);
            left--;
          }
        }
      }
      var consumer = provider.newLitePushConsumerBuilder().setClientConfiguration(configuration).bindTopic(lite)
          .setConsumerGroup("servers").setMessageListener(view -> {
            say("push", view);
            return ConsumeResult.SUCCESS;
          }).build();
      consumer.subscribeLite("session-7");
      for (var message : List.of("session-7 hello", "session-8 psst", "session-7 bye")) {
        producer.send(provider.newMessageBuilder().setTopic(lite).setLiteTopic(message.split(" ")[0])
            .setBody(message.getBytes(UTF_8)).build());
      }
      OUT.println("stopped");
      while (System.in.read() >= 0) continue;
      consumer.close();
    }
    OUT.println("closed");
  }
}
