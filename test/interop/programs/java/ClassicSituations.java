import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.impl.MQClientAPIImpl;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.UtilAll;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.common.message.MessageRequestMode;
import org.apache.rocketmq.remoting.protocol.body.QueueTimeSpan;
import org.apache.rocketmq.remoting.protocol.heartbeat.MessageModel;
import org.apache.rocketmq.remoting.protocol.route.BrokerData;

/**
 * Steps of applications with the classic Java client 5, for helpers/situations-scene.ts. Each line of the input is a
 * number, a step and its arguments. It is answered with `done NUMBER RESULT` or `refused NUMBER REASON`. Consumers write
 * `got GROUP JSON` for each delivery. Ends with its input.
 */
public final class ClassicSituations {
  private static final PrintStream OUT = new PrintStream(System.out, true, UTF_8);
  private static final int CALL_MS = 20_000;
  /** The client's periods are 5 to 30 s. */
  private static final int PERIOD_MS = 1_000;
  /** Producers and consumers of one instance share its connections and periods. */
  private static final String INSTANCE = "situations";
  private static final int SHOWN_BODY_BYTES_MAX = 100;
  private static final int FILLER_BYTES = 100_000;
  private static final int MIB = 1 << 20;

  private interface Listener {
    /** @return whether the message is consumed */
    boolean take(MessageExt message) throws Exception;
  }

  private final String nameServers;
  private final DefaultMQProducer producer = new DefaultMQProducer("senders");
  private final TransactionMQProducer payer = new TransactionMQProducer("payers");
  private final Map<String, Message> halves = new ConcurrentHashMap<>();
  private final Map<String, DefaultMQPushConsumer> consumers = new ConcurrentHashMap<>();
  private final CountDownLatch gate = new CountDownLatch(1);

  private ClassicSituations(String nameServers) {
    this.nameServers = nameServers;
  }

  public static void main(String[] args) throws Exception {
    System.setProperty("rocketmq.client.rebalance.waitInterval", String.valueOf(PERIOD_MS));
    ClassicSituations steps = new ClassicSituations(args[1]);
    steps.startProducers();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String[] words = line.split(" ");
      new Thread(() -> steps.answer(words[0], words[1], List.of(words).subList(2, words.length))).start();
    }
    say("closed");
    // Threads of the client live on.
    System.exit(0);
  }

  private void answer(String number, String step, List<String> args) {
    try {
      say("done", number, String.valueOf(run(step, args.get(0), args.subList(1, args.size()))));
    } catch (Exception e) {
      say("refused", number, String.valueOf(e).replace('\n', ' '));
    }
  }

  private Object run(String step, String topic, List<String> args) throws Exception {
    switch (step) {
      case "create": return create(topic, Integer.parseInt(args.get(0)));
      case "send": return producer.send(messageOf(topic, args.get(0))).getSendStatus();
      case "fill": return fill(topic, Integer.parseInt(args.get(0)));
      case "sendToEachQueue": return sendToEachQueue(topic);
      case "sendDelayed": return sendDelayed(topic, Integer.parseInt(args.get(0)));
      case "sendBatch": return sendBatch(topic, Integer.parseInt(args.get(0)));
      case "sendOdd": return sendOdd(topic);
      case "sendCompressed": return sendCompressed(topic, args.get(0), Integer.parseInt(args.get(1)));
      case "sendHalf": return sendHalf(topic, LocalTransactionState.valueOf(args.get(0)));
      case "consume": return start(consumerOf(topic, args.get(0), message -> true));
      case "fail": return start(consumerOf(topic, args.get(0), message -> false));
      case "consumeAtGate": return start(consumerOf(topic, args.get(0), message -> passGate()));
      case "openGate": gate.countDown(); return "";
      case "sendAgain": return sendAgain(topic, args.get(0), Integer.parseInt(args.get(1)));
      case "forward": return forward(topic, args.get(0), args.get(1));
      case "consumeSince": return consumeSince(topic, args.get(0), Long.parseLong(args.get(1)));
      case "stop": consumers.remove(args.get(0)).shutdown(); return "";
      case "broadcast": return broadcast(topic, args.get(0), args.get(1));
      case "refreshRoute": return refreshRoute(topic, args.get(0));
      case "writableQueues": return producer.fetchPublishMessageQueues(topic).size();
      case "readableQueues": return readableQueues(topic);
      case "select": return select(topic, args.get(0), String.join(" ", args.subList(1, args.size())));
      case "consumeTags": return consumeTags(topic, args.get(0), args.get(1));
      case "join": return join(topic, args.get(0), args.get(1), args.get(2));
      case "subscribe": consumers.get(args.get(0)).subscribe(topic, args.get(1)); return "";
      case "sendTagged": return sendTagged(topic, args);
      case "pop": return pop(topic, args.get(0));
      case "statistic": return statistic(topic, args.get(0), args.get(1));
      case "runJob": return runJob(topic, args.get(0), Long.parseLong(args.get(1)), Integer.parseInt(args.get(2)));
      case "timeSpans": return timeSpans(topic, args.get(0));
      default: throw new IllegalArgumentException("No step " + step);
    }
  }

  /** The first check of a transaction leaves it open, and the second rolls it back. */
  private void startProducers() throws Exception {
    AtomicInteger checkCount = new AtomicInteger();
    payer.setTransactionListener(new TransactionListener() {
      @Override
      public LocalTransactionState executeLocalTransaction(Message message, Object state) {
        return (LocalTransactionState) state;
      }

      @Override
      public LocalTransactionState checkLocalTransaction(MessageExt message) {
        sayGot("checks-" + message.getTopic(), message);
        if (!message.getTopic().equals("undecided")) return LocalTransactionState.UNKNOW;
        return checkCount.incrementAndGet() == 1 ? LocalTransactionState.UNKNOW : LocalTransactionState.ROLLBACK_MESSAGE;
      }
    });
    for (DefaultMQProducer each : List.of(producer, payer)) start(each);
    // The client loads its classes within the 3 s of its first call, which may not be enough on a busy machine.
    while (true) {
      try {
        producer.fetchPublishMessageQueues("TBW102");
        return;
      } catch (MQClientException e) {
        Thread.sleep(200);
      }
    }
  }

  private void start(DefaultMQProducer each) throws MQClientException {
    each.setNamesrvAddr(nameServers);
    each.setInstanceName(INSTANCE);
    each.setSendMsgTimeout(CALL_MS);
    each.setPollNameServerInterval(PERIOD_MS);
    each.setHeartbeatBrokerInterval(PERIOD_MS);
    each.setPersistConsumerOffsetInterval(PERIOD_MS);
    each.start();
  }

  /** Returns once the name server has the route. */
  private Object create(String topic, int queueCount) throws Exception {
    producer.createTopic("TBW102", topic, queueCount, null);
    while (true) {
      try {
        return producer.fetchPublishMessageQueues(topic).size();
      } catch (MQClientException e) {
        Thread.sleep(100);
      }
    }
  }

  /** Bodies that compression does not shorten. */
  private Object fill(String topic, int count) throws Exception {
    Random random = new Random(count);
    for (int i = 0; i < count; i++) {
      byte[] body = new byte[FILLER_BYTES];
      random.nextBytes(body);
      producer.send(new Message(topic, body));
    }
    return count;
  }

  private Object sendToEachQueue(String topic) throws Exception {
    Message message = messageOf(topic, "everywhere");
    List<Integer> queueIds = new ArrayList<>();
    for (MessageQueue queue : producer.fetchPublishMessageQueues(topic).subList(0, 4))
      queueIds.add(producer.send(message, queue).getMessageQueue().getQueueId());
    return queueIds;
  }

  /** One with a delay level, and one with a timer. */
  private Object sendDelayed(String topic, int queueId) throws Exception {
    Message byLevel = messageOf(topic, "level");
    byLevel.setDelayTimeLevel(1);
    Message byTimer = messageOf(topic, "timer");
    byTimer.setDelayTimeSec(1);
    for (Message message : List.of(byLevel, byTimer)) producer.send(message, (queues, m, key) -> queues.get(queueId), null);
    return "";
  }

  private Object sendBatch(String topic, int count) throws Exception {
    List<Message> batch = new ArrayList<>();
    for (int i = 0; i < count; i++) batch.add(messageOf(topic, String.valueOf(i)));
    return producer.send(batch).getSendStatus();
  }

  private Object sendOdd(String topic) throws Exception {
    Message message = new Message(topic, "a||b", "key\twith tab", "odd".getBytes(UTF_8));
    message.putUserProperty("address", "first line\nsecond line");
    message.setDelayTimeLevel(-1);
    message.setBuyerId("buyer-7");
    return producer.send(message).getSendStatus();
  }

  private Object sendCompressed(String topic, String type, int count) throws Exception {
    // The constructor reads it. Version 5.1.4 has no setter.
    System.setProperty("rocketmq.message.compressType", type);
    DefaultMQProducer compressing = new DefaultMQProducer("senders-" + type);
    System.clearProperty("rocketmq.message.compressType");
    start(compressing);
    for (int i = 0; i < count; i++) compressing.send(messageOf(topic, "x".repeat(MIB)));
    return count;
  }

  /** Always the same object for a topic. */
  private Object sendHalf(String topic, LocalTransactionState state) throws Exception {
    Message message = halves.computeIfAbsent(topic, key -> messageOf(topic, "half"));
    return payer.sendMessageInTransaction(message, state).getSendStatus();
  }

  private boolean passGate() throws InterruptedException {
    gate.await();
    return true;
  }

  private Object sendAgain(String topic, String group, int times) throws Exception {
    AtomicInteger count = new AtomicInteger();
    return start(consumerOf(topic, group, message -> {
      if (count.incrementAndGet() > times) return true;
      message.setDelayTimeLevel(1);
      producer.send(message);
      return true;
    }));
  }

  private Object forward(String topic, String group, String to) throws Exception {
    return start(consumerOf(topic, group, message -> {
      String from = message.getTopic();
      message.setTopic(to);
      producer.send(message);
      message.setTopic(from);
      return true;
    }));
  }

  private Object consumeSince(String topic, String group, long sinceMs) throws Exception {
    DefaultMQPushConsumer consumer = consumerOf(topic, group, message -> true);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_TIMESTAMP);
    consumer.setConsumeTimestamp(UtilAll.timeMillisToHumanString3(sinceMs));
    return start(consumer);
  }

  /** With the default start setting. It learns of new queues only by `refreshRoute`. */
  private Object broadcast(String topic, String group, String offsetDirectory) throws Exception {
    System.setProperty("rocketmq.client.localOffsetStoreDir", offsetDirectory);
    DefaultMQPushConsumer consumer = consumerOf(topic, group, message -> true);
    consumer.setInstanceName(group);
    consumer.setMessageModel(MessageModel.BROADCASTING);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_LAST_OFFSET);
    consumer.setPollNameServerInterval(Integer.MAX_VALUE);
    return start(consumer);
  }

  @SuppressWarnings("deprecation")
  private Object refreshRoute(String topic, String group) {
    return consumers.get(group).getDefaultMQPushConsumerImpl().getmQClientFactory().updateTopicRouteInfoFromNameServer(topic);
  }

  private Object readableQueues(String topic) throws Exception {
    DefaultLitePullConsumer consumer = new DefaultLitePullConsumer("listers");
    consumer.setNamesrvAddr(nameServers);
    consumer.setInstanceName(INSTANCE);
    consumer.start();
    try {
      return consumer.fetchMessageQueues(topic).size();
    } finally {
      consumer.shutdown();
    }
  }

  /**
   * As Flink's source does: a new client seeks to its checkpoint in the only queue, reads, and saves its offset.
   * @return the offsets of the first and the last message
   */
  private Object runJob(String topic, String group, long checkpoint, int count) throws Exception {
    DefaultLitePullConsumer consumer = new DefaultLitePullConsumer(group);
    consumer.setNamesrvAddr(nameServers);
    consumer.setInstanceName(group + System.nanoTime());
    consumer.setAutoCommit(false);
    consumer.setPullBatchSize(1);
    consumer.start();
    try {
      MessageQueue queue = consumer.fetchMessageQueues(topic).iterator().next();
      // `assign` begins to pull at the group's offset, and may or may not be faster than `seek`. This decides the race.
      long threshold = consumer.getPullThresholdForAll();
      consumer.setPullThresholdForAll(-1);
      consumer.assign(List.of(queue));
      consumer.seek(queue, checkpoint);
      consumer.setPullThresholdForAll(threshold);
      List<Long> offsets = new ArrayList<>();
      while (offsets.size() < count) {
        List<MessageExt> messages = consumer.poll(CALL_MS);
        if (messages.isEmpty()) throw new IllegalStateException("No message after " + offsets);
        for (MessageExt message : messages) offsets.add(message.getQueueOffset());
      }
      long last = offsets.get(count - 1);
      consumer.getOffsetStore().updateConsumeOffsetToBroker(queue, last + 1, false);
      return offsets.get(0) + "-" + last;
    } finally {
      consumer.shutdown();
    }
  }

  private Object select(String topic, String group, String sql) throws Exception {
    DefaultMQPushConsumer consumer = consumerOf(topic, group, message -> true);
    // The start of each consumer checks all filters of its instance.
    consumer.setInstanceName(group);
    consumer.setHeartbeatBrokerInterval(PERIOD_MS);
    consumer.subscribe(topic, MessageSelector.bySql(sql));
    return start(consumer);
  }

  private Object consumeTags(String topic, String group, String tags) throws Exception {
    DefaultMQPushConsumer consumer = consumerOf(topic, group, message -> true);
    consumer.subscribe(topic, tags);
    return start(consumer);
  }

  /** A member with a client of its own, which reports its messages under its name. */
  private Object join(String topic, String group, String name, String tags) throws Exception {
    DefaultMQPushConsumer consumer = consumerOf(topic, name, message -> true);
    consumer.setConsumerGroup(group);
    consumer.setInstanceName(name);
    consumer.subscribe(topic, tags);
    return start(consumer);
  }

  /** The first letter of a body is its tag. */
  private Object sendTagged(String topic, List<String> bodies) throws Exception {
    for (String body : bodies) producer.send(new Message(topic, body.substring(0, 1), body.getBytes(UTF_8)));
    return "";
  }

  private Object pop(String topic, String group) throws Exception {
    api().setMessageRequestMode(mastersOf(topic).get(0), topic, group, MessageRequestMode.POP, 0, CALL_MS);
    DefaultMQPushConsumer consumer = consumerOf(topic, group, message -> true);
    consumer.setClientRebalance(false);
    return start(consumer);
  }

  /** As rocketmq-exporter does: the sum over all masters. */
  private Object statistic(String topic, String name, String key) throws Exception {
    long sum = 0;
    for (String master : mastersOf(topic)) sum += api().viewBrokerStatsData(master, name, key, CALL_MS).getStatsDay().getSum();
    return sum;
  }

  private Object timeSpans(String topic, String group) throws Exception {
    List<String> spans = new ArrayList<>();
    for (QueueTimeSpan span : api().queryConsumeTimeSpan(mastersOf(topic).get(0), topic, group, CALL_MS))
      spans.add(span.getMessageQueue().getQueueId() + ":" + span.getMinTimeStamp() + "-" + span.getMaxTimeStamp());
    return String.join(",", spans);
  }

  private List<String> mastersOf(String topic) throws Exception {
    List<String> masters = new ArrayList<>();
    for (BrokerData broker : api().getTopicRouteInfoFromNameServer(topic, CALL_MS).getBrokerDatas())
      masters.add(broker.getBrokerAddrs().get(0L));
    return masters;
  }

  @SuppressWarnings("deprecation")
  private MQClientAPIImpl api() {
    MQClientInstance client = producer.getDefaultMQProducerImpl().getMqClientFactory();
    return client.getMQClientAPIImpl();
  }

  /** One thread, so that the lines have the order of a queue. A failed message comes once more, after a second. */
  private DefaultMQPushConsumer consumerOf(String topic, String group, Listener listener) throws MQClientException {
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group);
    consumers.put(group, consumer);
    consumer.setNamesrvAddr(nameServers);
    consumer.setInstanceName(INSTANCE);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.setConsumeThreadMin(1);
    consumer.setConsumeThreadMax(1);
    consumer.setMaxReconsumeTimes(1);
    consumer.subscribe(topic, "*");
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      sayGot(group, messages.get(0));
      context.setDelayLevelWhenNextConsume(1);
      try {
        if (listener.take(messages.get(0))) return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
      } catch (Exception e) {
        say("failed", group, String.valueOf(e).replace('\n', ' '));
      }
      return ConsumeConcurrentlyStatus.RECONSUME_LATER;
    });
    return consumer;
  }

  private static Object start(DefaultMQPushConsumer consumer) throws MQClientException {
    consumer.start();
    return "";
  }

  private static Message messageOf(String topic, String body) {
    return new Message(topic, body.getBytes(UTF_8));
  }

  private static void sayGot(String group, MessageExt message) {
    byte[] body = message.getBody();
    Map<String, Object> fields = Map.of(
        "body", body.length > SHOWN_BODY_BYTES_MAX ? body.length + " bytes" : new String(body, UTF_8),
        "queueId", message.getQueueId(),
        "retries", message.getReconsumeTimes(),
        "storedMs", message.getStoreTimestamp(),
        "delayLevel", message.getDelayTimeLevel(),
        "transactionId", String.valueOf(message.getTransactionId()),
        "properties", message.getProperties());
    say("got", group, com.alibaba.fastjson.JSON.toJSONString(fields));
  }

  private static void say(String... fields) {
    OUT.println(String.join("\t", fields));
  }
}
