import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.Map;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.spring.annotation.ConsumeMode;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.annotation.RocketMQTransactionListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.apache.rocketmq.spring.core.RocketMQLocalTransactionListener;
import org.apache.rocketmq.spring.core.RocketMQLocalTransactionState;
import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.apache.rocketmq.spring.support.RocketMQHeaders;
import org.springframework.boot.Banner;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Import;
import org.springframework.messaging.Message;
import org.springframework.messaging.support.MessageBuilder;

/**
 * A Spring Boot application with RocketMQ's starter: the template, two listeners and transactions. Driven by
 * foreign-client.ts, where the arguments and the lines of the output are described. Ends with its input.
 */
@SpringBootConfiguration
@EnableAutoConfiguration
@Import({SpringClient.Greetings.class, SpringClient.Steps.class, SpringClient.Payments.class})
public class SpringClient {
  private static final PrintStream OUT = new PrintStream(System.out, true, UTF_8);
  private static final int IN_ORDER = 20;

  public static void main(String[] args) throws Exception {
    String topic = args[3];
    Map<String, Object> properties = Map.of(
        "topic", topic,
        "rocketmq.name-server", args[1],
        "rocketmq.producer.group", topic + "-producer",
        // The first send loads hundreds of classes, which takes more than the default of 3 s on a busy machine.
        "rocketmq.producer.send-message-timeout", "30000",
        "logging.level.root", "off");
    try (ConfigurableApplicationContext context =
        new SpringApplicationBuilder(SpringClient.class).bannerMode(Banner.Mode.OFF).properties(properties).run()) {
      send(context.getBean(RocketMQTemplate.class), topic);
      say("stopped");
      new BufferedReader(new InputStreamReader(System.in, UTF_8)).readLine();
    }
    say("closed");
    // Threads of the client live on.
    System.exit(0);
  }

  private static void send(RocketMQTemplate template, String topic) {
    String greeting = "\u4f60\u597d, mq-raft";
    saySent(template.syncSend(topic + ":greeting", messageOf(greeting)), greeting);
    for (int i = 0; i < IN_ORDER; i++) {
      saySent(template.syncSendOrderly(topic + ":step", "step " + i, "order-1"), "step " + i);
    }
    // One is rolled back, one committed, and the producer forgets the third until it is asked.
    template.sendMessageInTransaction(topic + ":payment", messageOf("lost"), RocketMQLocalTransactionState.ROLLBACK);
    template.sendMessageInTransaction(topic + ":payment", messageOf("paid"), RocketMQLocalTransactionState.COMMIT);
    template.sendMessageInTransaction(topic + ":payment", messageOf("open"), RocketMQLocalTransactionState.UNKNOWN);
  }

  /** A payment "paid" fails at its first attempt. */
  @RocketMQMessageListener(
      topic = "${topic}", consumerGroup = "${topic}-push", selectorExpression = "greeting || payment", delayLevelWhenNextConsume = 1)
  public static class Greetings implements RocketMQListener<MessageExt> {
    @Override
    public void onMessage(MessageExt message) {
      String body = sayReceived("push", message);
      if (body.equals("paid") && message.getReconsumeTimes() == 0) throw new IllegalStateException("not now");
    }
  }

  @RocketMQMessageListener(
      topic = "${topic}", consumerGroup = "${topic}-order", selectorExpression = "step", consumeMode = ConsumeMode.ORDERLY)
  public static class Steps implements RocketMQListener<MessageExt> {
    @Override
    public void onMessage(MessageExt message) {
      sayReceived("order", message);
    }
  }

  @RocketMQTransactionListener
  public static class Payments implements RocketMQLocalTransactionListener {
    @Override
    public RocketMQLocalTransactionState executeLocalTransaction(Message message, Object state) {
      return (RocketMQLocalTransactionState) state;
    }

    @Override
    public RocketMQLocalTransactionState checkLocalTransaction(Message message) {
      String body = new String((byte[]) message.getPayload(), UTF_8);
      say("checked", body);
      return body.equals("lost") ? RocketMQLocalTransactionState.ROLLBACK : RocketMQLocalTransactionState.COMMIT;
    }
  }

  private static Message<String> messageOf(String body) {
    return MessageBuilder.withPayload(body).setHeader(RocketMQHeaders.KEYS, "order-1").build();
  }

  private static void saySent(SendResult result, String body) {
    if (result.getSendStatus() == SendStatus.SEND_OK) say("sent", result.getMsgId(), body);
    else say("failed", body, result.getSendStatus().name());
  }

  private static String sayReceived(String way, MessageExt message) {
    String body = new String(message.getBody(), UTF_8);
    String attempt = String.valueOf(message.getReconsumeTimes() + 1);
    say("received", way, message.getMsgId(), attempt, message.getTags(), String.valueOf(message.getKeys()), body);
    return body;
  }

  private static void say(String... fields) {
    OUT.println(String.join("\t", fields));
  }
}
