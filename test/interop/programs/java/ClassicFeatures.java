import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.client.utils.MessageUtil;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * What else the classic Java client can do: transactions, consumers in order, broadcasting, requests with a reply. Driven by
 * foreign-client.ts, where the arguments and the lines of the output are described. Ends with its input.
 */
public final class ClassicFeatures {
  private static final PrintStream OUT = new PrintStream(System.out, true, UTF_8);
  private static final long REQUEST_MS_MAX = 3_000;
  private static final int IN_ORDER = 20;

  private final String nameServers;
  private final String topic;
  private final List<Runnable> ends = new ArrayList<>();

  private ClassicFeatures(String nameServers, String topic) {
    this.nameServers = nameServers;
    this.topic = topic;
  }

  public static void main(String[] args) throws Exception {
    // Where a consumer that broadcasts keeps its offsets.
    System.setProperty("rocketmq.client.localOffsetStoreDir", Files.createTempDirectory("offsets").toString());
    new ClassicFeatures(args[1], args[3]).run();
    say("closed");
    // Threads of the client live on.
    System.exit(0);
  }

  private void run() throws Exception {
    DefaultMQProducer producer = new DefaultMQProducer(topic + "-producer");
    producer.setNamesrvAddr(nameServers);
    producer.start();
    warmUp(producer);
    sendInTransactions();
    sendInOrder(producer);
    consumeInOrder();
    consumeAll("first");
    consumeAll("second");
    answer();
    ask(producer);
    new BufferedReader(new InputStreamReader(System.in, UTF_8)).readLine();
    for (Runnable end : ends) end.run();
    producer.shutdown();
  }

  /** One is committed, one rolled back, and the producer forgets the third until it is asked. */
  private void sendInTransactions() throws Exception {
    TransactionMQProducer producer = new TransactionMQProducer(topic + "-payments");
    producer.setNamesrvAddr(nameServers);
    producer.setTransactionListener(new TransactionListener() {
      @Override
      public LocalTransactionState executeLocalTransaction(Message message, Object state) {
        return (LocalTransactionState) state;
      }

      @Override
      public LocalTransactionState checkLocalTransaction(MessageExt message) {
        say("checked", textOf(message));
        return LocalTransactionState.COMMIT_MESSAGE;
      }
    });
    producer.start();
    ends.add(producer::shutdown);
    warmUp(producer);
    producer.sendMessageInTransaction(messageOf("paid"), LocalTransactionState.COMMIT_MESSAGE);
    producer.sendMessageInTransaction(messageOf("lost"), LocalTransactionState.ROLLBACK_MESSAGE);
    producer.sendMessageInTransaction(messageOf("open"), LocalTransactionState.UNKNOW);
  }

  private void sendInOrder(DefaultMQProducer producer) throws Exception {
    for (int i = 0; i < IN_ORDER; i++) {
      producer.send(messageOf("step " + i), (queues, message, key) -> queues.get(Math.floorMod(key.hashCode(), queues.size())), "order-1");
    }
  }

  /** The fifth step fails at first: those behind it wait. */
  private void consumeInOrder() throws MQClientException {
    DefaultMQPushConsumer consumer = consumerOf("order", topic);
    boolean[] hasFailed = {false};
    consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
      if (textOf(messages.get(0)).equals("step 5") && !hasFailed[0]) {
        hasFailed[0] = true;
        return ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT;
      }
      sayReceived("order", messages);
      return ConsumeOrderlyStatus.SUCCESS;
    });
    consumer.start();
  }

  private void consumeAll(String way) throws MQClientException {
    DefaultMQPushConsumer consumer = consumerOf("all", topic);
    consumer.setInstanceName(way);
    // Its class has another package in version 5.
    consumer.setMessageModel(Enum.valueOf(consumer.getMessageModel().getDeclaringClass(), "BROADCASTING"));
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      sayReceived(way, messages);
      return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    });
    consumer.start();
  }

  private void answer() throws Exception {
    DefaultMQProducer replier = new DefaultMQProducer(topic + "-replier");
    replier.setNamesrvAddr(nameServers);
    replier.setInstanceName("replier");
    replier.start();
    ends.add(replier::shutdown);
    DefaultMQPushConsumer consumer = consumerOf("answers", topic + "-questions");
    letBrokerDivide(consumer);
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      try {
        byte[] reply = ("re: " + textOf(messages.get(0))).getBytes(UTF_8);
        replier.send(MessageUtil.createReplyMessage(messages.get(0), reply), REQUEST_MS_MAX);
      } catch (Exception e) {
        say("failed", "reply", String.valueOf(e).replace('\n', ' '));
      }
      return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    });
    consumer.start();
  }

  /** The consumer finds the queues of the new topic after a while. */
  private void ask(DefaultMQProducer producer) throws Exception {
    for (int i = 0; ; i++) {
      try {
        Message question = new Message(topic + "-questions", "question", ("question " + i).getBytes(UTF_8));
        say("answered", textOf(producer.request(question, REQUEST_MS_MAX)));
        return;
      } catch (org.apache.rocketmq.client.exception.RequestTimeoutException e) {
        say("unanswered", "question " + i);
      }
    }
  }

  private DefaultMQPushConsumer consumerOf(String name, String from) throws MQClientException {
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(topic + "-" + name);
    consumer.setNamesrvAddr(nameServers);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.subscribe(from, "*");
    ends.add(consumer::shutdown);
    return consumer;
  }

  /** Clients of version 5 can leave the queues to the broker. */
  private static void letBrokerDivide(DefaultMQPushConsumer consumer) throws ReflectiveOperationException {
    try {
      consumer.getClass().getMethod("setClientRebalance", boolean.class).invoke(consumer, false);
    } catch (NoSuchMethodException e) {
      // Version 4 divides them itself.
    }
  }

  /** The client loads its classes within the 3 s of its first call, which may not be enough on a busy machine. */
  private static void warmUp(DefaultMQProducer producer) throws InterruptedException {
    while (true) {
      try {
        producer.fetchPublishMessageQueues("TBW102");
        return;
      } catch (MQClientException e) {
        Thread.sleep(200);
      }
    }
  }

  private Message messageOf(String body) {
    return new Message(topic, "step", body.getBytes(UTF_8));
  }

  private static void sayReceived(String way, List<MessageExt> messages) {
    for (MessageExt message : messages) {
      say("received", way, message.getMsgId(), String.valueOf(message.getReconsumeTimes() + 1), message.getTags(), "", textOf(message));
    }
  }

  private static String textOf(Message message) {
    return new String(message.getBody(), UTF_8);
  }

  private static void say(String... fields) {
    OUT.println(String.join("\t", fields));
  }
}
