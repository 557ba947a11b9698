import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.Map;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * A member of a consumer group that others share, with the classic Java client, which leaves traces. Driven by foreign-client.ts, where the
 * arguments and the lines of the output are described.
 */
public final class GroupMember {
  private static final PrintStream OUT = new PrintStream(System.out, true, UTF_8);
  /** Clients compress from 4 KiB on. */
  private static final int LARGE = 10_000;

  private GroupMember() {}

  public static void main(String[] args) throws Exception {
    String topic = args[3];
    DefaultMQProducer producer = new DefaultMQProducer(topic + "-producer", true, null);
    producer.setNamesrvAddr(args[1]);
    producer.start();
    // The client loads its classes within the 3 s of its first call, which may not be enough on a busy machine.
    while (true) {
      try {
        producer.fetchPublishMessageQueues("TBW102");
        break;
      } catch (MQClientException e) {
        Thread.sleep(200);
      }
    }
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(topic + "-members", true, null);
    consumer.setNamesrvAddr(args[1]);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    // Since version 5.
    if (args[0].equals("pop")) consumer.getClass().getMethod("setClientRebalance", boolean.class).invoke(consumer, false);
    consumer.subscribe(topic, "*");
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      MessageExt message = messages.get(0);
      String body = new String(message.getBody(), UTF_8);
      say("received", args[0], message.getMsgId(), String.valueOf(message.getReconsumeTimes() + 1), "", "", body.trim());
      if (!body.startsWith("bad")) return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
      context.setDelayLevelWhenNextConsume(1);
      return ConsumeConcurrentlyStatus.RECONSUME_LATER;
    });
    consumer.start();
    if (args[0].equals("pop")) awaitPopAssignment(consumer);
    say("ready");
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    for (String body = commands.readLine(); body != null; body = commands.readLine()) {
      byte[] padded = (body + " ".repeat(LARGE)).getBytes(UTF_8);
      say("sent", producer.send(new Message(topic, padded)).getMsgId(), body);
    }
    consumer.shutdown();
    producer.shutdown();
    say("closed");
    // Threads of the client live on.
    System.exit(0);
  }

  /** The client first asks for its assignment a second after its start. Other members could take all messages by then. */
  private static void awaitPopAssignment(DefaultMQPushConsumer consumer) throws Exception {
    Object rebalance = consumer.getDefaultMQPushConsumerImpl().getRebalanceImpl();
    Map<?, ?> queues = (Map<?, ?>) rebalance.getClass().getMethod("getPopProcessQueueTable").invoke(rebalance);
    while (queues.isEmpty()) Thread.sleep(20);
  }

  private static void say(String... fields) {
    OUT.println(String.join("\t", fields));
  }
}
