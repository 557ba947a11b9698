import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.hook.SendMessageContext;
import org.apache.rocketmq.client.hook.SendMessageHook;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.RPCHook;

/**
 * RocketMQ's classic Java client with its default settings, driven by foreign-client.ts, where the arguments and the
 * lines of the output are described; the endpoints are name servers.
 */
public final class ClassicClient {
  private static final PrintStream OUT = new PrintStream(System.out, true, UTF_8);
  private static final int LANES = 8;
  private static final long RETRY_PAUSE_MS = 200;
  private static final long SEND_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(Long.parseLong(System.getenv().getOrDefault("SEND_PAUSE_MS", "0")));
  /** There from the start, where topics are made by their first message. */
  private static final String TEMPLATE_TOPIC = "TBW102";

  private final String nameServers;
  private final boolean usesTls;
  private final String topic;

  private ClassicClient(String nameServers, boolean usesTls, String topic) {
    this.nameServers = nameServers;
    this.usesTls = usesTls;
    this.topic = topic;
  }

  public static void main(String[] args) throws Exception {
    ClassicClient client = new ClassicClient(args[1], args[2].equals("tls"), args[3]);
    if (args[0].equals("tour")) client.tour();
    else if (args[0].equals("order")) client.order();
    else client.load();
    say("closed");
    // Threads of the client live on.
    System.exit(0);
  }

  /** Sends two messages, and consumes in both ways until its input ends; a pushed "again" fails at first. */
  private void tour() throws Exception {
    DefaultMQProducer producer = startProducer();
    send(producer, new Message(topic, "greeting", "order-1", "你好, mq-raft".getBytes(UTF_8)));
    send(producer, new Message(topic, "greeting", "order-2", "again".getBytes(UTF_8)));
    CountDownLatch ended = new CountDownLatch(1);
    DefaultMQPushConsumer consumer = startConsumer();
    Thread poller = new Thread(() -> poll(ended));
    poller.start();
    new BufferedReader(new InputStreamReader(System.in, UTF_8)).readLine();
    ended.countDown();
    poller.join();
    consumer.shutdown();
    producer.shutdown();
  }

  /** Sends in lanes until told to stop, and consumes until its input ends. */
  private void load() throws Exception {
    DefaultMQProducer producer = startProducer();
    FailedTries failedTries = new FailedTries();
    producer.getDefaultMQProducerImpl().registerSendMessageHook(failedTries);
    DefaultMQPushConsumer consumer = startConsumer();
    AtomicInteger next = new AtomicInteger();
    CountDownLatch stopped = new CountDownLatch(1);
    Thread[] lanes = new Thread[LANES];
    for (int i = 0; i < LANES; i++) {
      lanes[i] = new Thread(() -> {
        while (stopped.getCount() > 0) {
          String body = topic + " " + next.getAndIncrement();
          failedTries.ofThread.remove();
          try {
            send(producer, new Message(topic, "load", body.getBytes(UTF_8)));
            LockSupport.parkNanos(SEND_PAUSE_NANOS);
          } catch (Exception e) {
            say("failed", body, (e + "; tries: " + failedTries.ofThread.get()).replace('\n', ' '));
            pause();
          }
        }
      });
    }
    runUntilTold(lanes, stopped);
    consumer.shutdown();
    producer.shutdown();
  }

  /**
   * Why each try failed. The exception of a send has only its last try, which can hide a timeout: the client goes on
   * trying for the rest of the millisecond in which its time ran out (RocketMQ DefaultMQProducerImpl#sendDefaultImpl).
   */
  private static final class FailedTries implements SendMessageHook {
    final ThreadLocal<List<String>> ofThread = ThreadLocal.withInitial(ArrayList::new);

    @Override
    public String hookName() {
      return "failed-tries";
    }

    @Override
    public void sendMessageBefore(SendMessageContext context) {}

    @Override
    public void sendMessageAfter(SendMessageContext context) {
      if (context.getException() != null) ofThread.get().add(context.getMq().getBrokerName() + " " + context.getException());
    }
  }

  /** Each lane sends the messages of one key to the queue that the key's hash selects. An orderly consumer takes them, and says their places. */
  private void order() throws Exception {
    DefaultMQProducer producer = startProducer();
    DefaultMQPushConsumer consumer = newConsumer();
    consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
      for (MessageExt message : messages) {
        say("received", "push", message.getMsgId(), String.valueOf(message.getReconsumeTimes() + 1), message.getTags(),
            String.valueOf(message.getKeys()), textOf(message), message.getQueueId() + "@" + message.getQueueOffset());
      }
      return ConsumeOrderlyStatus.SUCCESS;
    });
    consumer.start();
    CountDownLatch stopped = new CountDownLatch(1);
    Thread[] lanes = new Thread[LANES];
    for (int i = 0; i < LANES; i++) {
      String key = "key-" + i;
      lanes[i] = new Thread(() -> {
        for (int number = 0; stopped.getCount() > 0; number++) {
          Message message = new Message(topic, "load", (key + " " + number).getBytes(UTF_8));
          while (!isSentInOrder(producer, message, key) && stopped.getCount() > 0) pause();
          LockSupport.parkNanos(SEND_PAUSE_NANOS);
        }
      });
    }
    runUntilTold(lanes, stopped);
    consumer.shutdown();
    producer.shutdown();
  }

  /** The client does not retry a send with a selector. A message that the application sends again keeps its id. */
  private static boolean isSentInOrder(DefaultMQProducer producer, Message message, String key) {
    try {
      saySent(producer.send(message, new SelectMessageQueueByHash(), key), message);
      return true;
    } catch (Exception e) {
      say("failed", textOf(message), String.valueOf(e).replace('\n', ' '));
      return false;
    }
  }

  /** The first line of the input stops the lanes, and the second ends this call. */
  private static void runUntilTold(Thread[] lanes, CountDownLatch stopped) throws Exception {
    for (Thread lane : lanes) lane.start();
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    commands.readLine();
    stopped.countDown();
    for (Thread lane : lanes) lane.join();
    say("stopped");
    commands.readLine();
  }

  /** null: the client does not say who it is. Version 4 has these classes in a jar of its own, which is not here. */
  private static RPCHook signing() {
    String accessKey = System.getenv("ACCESS_KEY");
    if (accessKey == null) return null;
    try {
      Class<?> credentials = Class.forName("org.apache.rocketmq.acl.common.SessionCredentials");
      Object own = credentials.getConstructor(String.class, String.class).newInstance(accessKey, System.getenv("SECRET_KEY"));
      Class<?> hook = Class.forName("org.apache.rocketmq.acl.common.AclClientRPCHook");
      return (RPCHook) hook.getConstructor(credentials).newInstance(own);
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException(e);
    }
  }

  private DefaultMQProducer startProducer() throws Exception {
    DefaultMQProducer producer = new DefaultMQProducer(topic + "-producer", signing());
    producer.setNamesrvAddr(nameServers);
    producer.setUseTLS(usesTls);
    producer.start();
    // The client loads its classes within the 3 s of its first call, which may not be enough on a busy machine.
    while (true) {
      try {
        producer.fetchPublishMessageQueues(TEMPLATE_TOPIC);
        return producer;
      } catch (MQClientException e) {
        pause();
      }
    }
  }

  private DefaultMQPushConsumer newConsumer() throws Exception {
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(topic + "-push", signing(), new AllocateMessageQueueAveragely());
    consumer.setNamesrvAddr(nameServers);
    consumer.setUseTLS(usesTls);
    consumer.subscribe(topic, "greeting || load");
    return consumer;
  }

  private DefaultMQPushConsumer startConsumer() throws Exception {
    DefaultMQPushConsumer consumer = newConsumer();
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      sayReceived("push", messages);
      // One message at a time, by default.
      MessageExt message = messages.get(0);
      if (!textOf(message).equals("again") || message.getReconsumeTimes() > 0) return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
      context.setDelayLevelWhenNextConsume(1);
      return ConsumeConcurrentlyStatus.RECONSUME_LATER;
    });
    consumer.start();
    return consumer;
  }

  private void poll(CountDownLatch ended) {
    DefaultLitePullConsumer consumer = new DefaultLitePullConsumer(topic + "-pull", signing());
    consumer.setNamesrvAddr(nameServers);
    consumer.setUseTLS(usesTls);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    try {
      consumer.subscribe(topic, "*");
      consumer.start();
    } catch (Exception e) {
      throw new IllegalStateException(e);
    }
    while (ended.getCount() > 0) sayReceived("pull", consumer.poll(RETRY_PAUSE_MS));
    consumer.commitSync();
    consumer.shutdown();
  }

  private static void send(DefaultMQProducer producer, Message message) throws Exception {
    saySent(producer.send(message), message);
  }

  private static void saySent(SendResult result, Message message) {
    if (result.getSendStatus() != SendStatus.SEND_OK) throw new IllegalStateException(result.getSendStatus().name());
    say("sent", result.getMsgId(), textOf(message));
  }

  private static void sayReceived(String way, List<MessageExt> messages) {
    for (MessageExt message : messages) {
      say("received", way, message.getMsgId(), String.valueOf(message.getReconsumeTimes() + 1), message.getTags(),
          String.valueOf(message.getKeys()), textOf(message));
    }
  }

  private static String textOf(Message message) {
    return new String(message.getBody(), UTF_8);
  }

  private static void say(String... fields) {
    OUT.println(String.join("\t", fields));
  }

  private static void pause() {
    try {
      Thread.sleep(RETRY_PAUSE_MS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
