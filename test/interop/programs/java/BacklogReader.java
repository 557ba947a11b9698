import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.concurrent.Semaphore;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * A push and a lite pull consumer of RocketMQ's classic Java client, driven by foreign-client.ts. Each line of the input
 * is a number of further messages that each of them consumes.
 */
public final class BacklogReader {
  private static final PrintStream OUT = new PrintStream(System.out, true, UTF_8);
  /** Messages that a consumer fetches ahead. The default of 1,000 for each queue would take the whole backlog at once. */
  private static final int AHEAD = 32;
  private static final long POLL_MS = 200;

  public static void main(String[] args) throws Exception {
    String nameServers = args[1];
    String topic = args[3];
    awaitRoute(nameServers, topic);
    Semaphore pushed = new Semaphore(0);
    DefaultMQPushConsumer push = new DefaultMQPushConsumer(topic + "-push");
    push.setNamesrvAddr(nameServers);
    push.setPullThresholdForQueue(AHEAD);
    push.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    push.subscribe(topic, "*");
    push.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      for (MessageExt message : messages) consume("push", pushed, message);
      return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    });
    push.start();

    Semaphore pulled = new Semaphore(0);
    DefaultLitePullConsumer pull = new DefaultLitePullConsumer(topic + "-pull");
    pull.setNamesrvAddr(nameServers);
    pull.setPullThresholdForQueue(AHEAD);
    pull.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    pull.subscribe(topic, "*");
    pull.start();
    new Thread(() -> {
      while (true) {
        for (MessageExt message : pull.poll(POLL_MS)) consume("pull", pulled, message);
      }
    }).start();

    BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    for (String line = lines.readLine(); line != null; line = lines.readLine()) {
      pushed.release(Integer.parseInt(line));
      pulled.release(Integer.parseInt(line));
    }
    // Threads of the client live on.
    System.exit(0);
  }

  /** The client loads its classes within the 3 s of its first call, which may not be enough on a busy machine. */
  private static void awaitRoute(String nameServers, String topic) throws Exception {
    DefaultMQProducer producer = new DefaultMQProducer(topic + "-producer");
    producer.setNamesrvAddr(nameServers);
    producer.start();
    while (true) {
      try {
        producer.fetchPublishMessageQueues(topic);
        break;
      } catch (MQClientException e) {
        Thread.sleep(POLL_MS);
      }
    }
    producer.shutdown();
  }

  private static void consume(String way, Semaphore allowed, MessageExt message) {
    allowed.acquireUninterruptibly();
    OUT.println(String.join("\t", "received", way, message.getMsgId(), "1", "", "", ""));
  }
}
