import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageBuilder;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.apis.producer.Transaction;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageClientIDSetter;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * Official clients of both protocols that start and stop one by one, so that they can move between clusters. Each line of
 * the input is a command, and is answered with `done`:
 *
 * <pre>
 * start NAME producer|transactor|grpc-producer ENDPOINTS [TOPIC...]
 * start NAME consumer|orderly|grpc-consumer ENDPOINTS TOPIC...      NAME is the group
 * stop NAME
 * send NAME KIND TOPIC BODY       plain, keyed, batch, large, huge, delay, timer, commit, rollback, open; `keyed` by the body's first part
 * decide                          open transactions are committed at their next check
 * </pre>
 *
 * A body that begins with `again` fails at its first attempt, and one with `dead` becomes a dead letter. It writes the lines
 * of foreign-client.ts; `received` has the group for the way, and the queue for the tag.
 */
public final class MovingShop {
  private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();
  private static final PrintStream OUT = new PrintStream(System.out, true, UTF_8);
  private static final int TIMEOUT_MS = 30_000;
  /** The shortest that RocketMQ's proxy allows. */
  private static final Duration AWAIT = Duration.ofSeconds(5);
  private static final Duration INVISIBLE = Duration.ofSeconds(10);
  private static final int DELAY_LEVEL_10_S = 3;
  private static final long TIMER_MS = 20_000;
  /** The classic client compresses a body above 4 KiB. */
  private static final String PADDING = " ".repeat(10_000);
  /** The client's limit. Compression makes random bytes longer, and so too large for an import. */
  private static final int HUGE_SIZE_BYTES = 4 * 1024 * 1024;

  private final Map<String, Object> clients = new HashMap<>();
  private volatile boolean isDecided;
  private int startCount;

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    System.setProperty("rocketmq.client.rebalance.waitInterval", "1000");
    MovingShop shop = new MovingShop();
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    for (String line = commands.readLine(); line != null; line = commands.readLine()) {
      String[] words = line.split(" ");
      switch (words[0]) {
        case "start" -> shop.clients.put(words[1], shop.start(words[1], words[2], words[3], Arrays.copyOfRange(words, 4, words.length)));
        case "stop" -> stop(shop.clients.remove(words[1]));
        case "send" -> shop.send(shop.clients.get(words[1]), words[2], words[3], words[4]);
        case "decide" -> shop.isDecided = true;
        default -> throw new IllegalArgumentException(line);
      }
      say("done");
    }
    say("closed");
    // Threads of the clients live on.
    Runtime.getRuntime().halt(0);
  }

  private Object start(String name, String kind, String endpoints, String[] topics) throws Exception {
    // Classic clients of one instance name share their name servers and connections.
    String instance = name + "-" + startCount++;
    return switch (kind) {
      case "producer" -> started(new DefaultMQProducer(name), endpoints, instance);
      case "transactor" -> started(transactor(name), endpoints, instance);
      case "consumer", "orderly" -> consumer(name, kind.equals("orderly"), endpoints, instance, topics);
      case "grpc-producer" -> PROVIDER.newProducerBuilder().setClientConfiguration(configuration(endpoints)).setTopics(topics)
          .setTransactionChecker(view -> isDecided ? TransactionResolution.COMMIT : TransactionResolution.UNKNOWN).build();
      case "grpc-consumer" -> grpcConsumer(name, endpoints, topics);
      default -> throw new IllegalArgumentException(kind);
    };
  }

  private static void stop(Object client) throws Exception {
    if (client instanceof DefaultMQProducer producer) producer.shutdown();
    else if (client instanceof DefaultMQPushConsumer consumer) consumer.shutdown();
    else ((AutoCloseable) client).close();
  }

  private static DefaultMQProducer started(DefaultMQProducer producer, String nameServers, String instance) throws Exception {
    producer.setNamesrvAddr(nameServers);
    producer.setInstanceName(instance);
    producer.setSendMsgTimeout(TIMEOUT_MS);
    producer.setMqClientApiTimeout(TIMEOUT_MS);
    producer.setPollNameServerInterval(1_000);
    producer.setHeartbeatBrokerInterval(1_000);
    producer.start();
    return producer;
  }

  private TransactionMQProducer transactor(String group) {
    TransactionMQProducer producer = new TransactionMQProducer(group);
    producer.setTransactionListener(new TransactionListener() {
      @Override
      public LocalTransactionState executeLocalTransaction(Message message, Object kind) {
        if (kind.equals("open")) return LocalTransactionState.UNKNOW;
        return kind.equals("commit") ? LocalTransactionState.COMMIT_MESSAGE : LocalTransactionState.ROLLBACK_MESSAGE;
      }

      @Override
      public LocalTransactionState checkLocalTransaction(MessageExt message) {
        if (message.getTags().equals("rollback")) return LocalTransactionState.ROLLBACK_MESSAGE;
        return isDecided ? LocalTransactionState.COMMIT_MESSAGE : LocalTransactionState.UNKNOW;
      }
    });
    return producer;
  }

  private static DefaultMQPushConsumer consumer(String group, boolean isOrderly, String nameServers, String instance, String[] topics)
      throws Exception {
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group);
    consumer.setNamesrvAddr(nameServers);
    consumer.setInstanceName(instance);
    consumer.setMqClientApiTimeout(TIMEOUT_MS);
    consumer.setPollNameServerInterval(1_000);
    consumer.setHeartbeatBrokerInterval(1_000);
    consumer.setPersistConsumerOffsetInterval(1_000);
    consumer.setAwaitTerminationMillisWhenShutdown(TIMEOUT_MS);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    for (String topic : topics) consumer.subscribe(topic, "*");
    if (isOrderly) {
      consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
        sayReceived(group, messages.get(0));
        return ConsumeOrderlyStatus.SUCCESS;
      });
    } else {
      consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
        // One message at a time, by default.
        MessageExt message = messages.get(0);
        String body = sayReceived(group, message);
        if (!isToFail(body, message.getReconsumeTimes() + 1)) return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        context.setDelayLevelWhenNextConsume(body.startsWith("dead") ? -1 : DELAY_LEVEL_10_S);
        return ConsumeConcurrentlyStatus.RECONSUME_LATER;
      });
    }
    consumer.start();
    return consumer;
  }

  private static AutoCloseable grpcConsumer(String group, String endpoints, String[] topics) throws Exception {
    AtomicBoolean isStopped = new AtomicBoolean();
    Map<Thread, SimpleConsumer> pollers = new HashMap<>();
    // A simple consumer waits at one topic after the other, so each topic gets its own.
    for (String topic : topics) {
      SimpleConsumer consumer = PROVIDER.newSimpleConsumerBuilder().setClientConfiguration(configuration(endpoints))
          .setConsumerGroup(group).setAwaitDuration(AWAIT).setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL)).build();
      pollers.put(inThread(() -> poll(group, consumer, isStopped)), consumer);
    }
    return () -> {
      isStopped.set(true);
      for (Map.Entry<Thread, SimpleConsumer> poller : pollers.entrySet()) {
        poller.getKey().join();
        poller.getValue().close();
      }
    };
  }

  private static Void poll(String group, SimpleConsumer consumer, AtomicBoolean isStopped) throws Exception {
    while (!isStopped.get()) {
      for (MessageView view : consumer.receive(16, INVISIBLE)) {
        String body = UTF_8.decode(view.getBody()).toString().trim();
        say("received", group, view.getMessageId().toString(), String.valueOf(view.getDeliveryAttempt()), "", String.join(",", view.getKeys()), body);
        if (!isToFail(body, view.getDeliveryAttempt())) consumer.ack(view);
      }
    }
    return null;
  }

  private static boolean isToFail(String body, int attempt) {
    return body.startsWith("dead") || (body.startsWith("again") && attempt == 1);
  }

  private void send(Object client, String kind, String topic, String body) throws Exception {
    String key = body.split("-")[0];
    byte[] bytes = (kind.equals("large") ? body + PADDING : body).getBytes(UTF_8);
    if (kind.equals("huge")) new Random(1).nextBytes(bytes = new byte[HUGE_SIZE_BYTES]);
    if (client instanceof Producer producer) {
      sendGrpc(producer, kind, PROVIDER.newMessageBuilder().setTopic(topic).setTag(kind).setKeys(key).setBody(bytes), key, body);
      return;
    }
    DefaultMQProducer producer = (DefaultMQProducer) client;
    Message message = new Message(topic, kind, key, bytes);
    if (kind.equals("delay")) message.setDelayTimeLevel(DELAY_LEVEL_10_S);
    List<Message> messages = kind.equals("batch") ? List.of(message, new Message(topic, kind, key, bytes)) : List.of(message);
    SendResult result = switch (kind) {
      case "keyed" -> producer.send(message, new SelectMessageQueueByHash(), key);
      case "batch" -> producer.send(messages);
      case "commit", "rollback", "open" -> producer.sendMessageInTransaction(message, kind);
      default -> producer.send(message);
    };
    if (result.getSendStatus() != SendStatus.SEND_OK) throw new IllegalStateException(result.getSendStatus().name());
    for (Message each : messages) say("sent", MessageClientIDSetter.getUniqID(each), body);
  }

  private static void sendGrpc(Producer producer, String kind, MessageBuilder builder, String key, String body) throws Exception {
    if (kind.equals("keyed")) builder.setMessageGroup(key);
    if (kind.equals("timer")) builder.setDeliveryTimestamp(System.currentTimeMillis() + TIMER_MS);
    Transaction transaction = List.of("commit", "rollback", "open").contains(kind) ? producer.beginTransaction() : null;
    Object id = (transaction == null ? producer.send(builder.build()) : producer.send(builder.build(), transaction)).getMessageId();
    if (kind.equals("commit")) transaction.commit();
    if (kind.equals("rollback")) transaction.rollback();
    say("sent", id.toString(), body);
  }

  private static ClientConfiguration configuration(String endpoints) {
    return ClientConfiguration.newBuilder().setEndpoints(endpoints).enableSsl(false).setRequestTimeout(Duration.ofMillis(TIMEOUT_MS)).build();
  }

  private static Thread inThread(Callable<Void> work) {
    Thread thread = new Thread(() -> {
      try {
        work.call();
      } catch (Exception e) {
        throw new IllegalStateException(e);
      }
    });
    thread.start();
    return thread;
  }

  private static String sayReceived(String group, MessageExt message) {
    String body = new String(message.getBody(), UTF_8).trim();
    say("received", group, message.getMsgId(), String.valueOf(message.getReconsumeTimes() + 1), String.valueOf(message.getQueueId()), message.getKeys(), body);
    return body;
  }

  private static void say(String... fields) {
    OUT.println(String.join("\t", fields));
  }
}
