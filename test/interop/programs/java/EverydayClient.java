import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import org.apache.rocketmq.client.consumer.AllocateMessageQueueStrategy;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMachineRoomNearby;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragelyByCircle;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueByConfig;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueByMachineRoom;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueConsistentHash;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.tools.command.MQAdminStartup;

/**
 * Runs each line of its input as a step or as a command of mqadmin, and writes "done" after each. Tabs divide the words.
 * Arguments: see foreign-client.ts; the last is the name of the broker. The test bounds all waits.
 */
@SuppressWarnings("deprecation")
public final class EverydayClient {
  private static final int TIMEOUT_MS = 20_000;
  private static final int POLL_MS = 100;
  private static final int QUEUE_COUNT = 4;

  private static String nameServer;
  private static String broker;
  private static DefaultMQProducer producer;

  public static void main(String[] args) throws Exception {
    System.setErr(System.out);
    nameServer = args[1];
    broker = args[3];
    producer = started(new DefaultMQProducer("shop"));
    var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    for (String line; (line = input.readLine()) != null; ) {
      try {
        run(line);
      } catch (Exception e) {
        e.printStackTrace();
      }
      System.out.println("\ndone");
    }
    System.exit(0);
  }

  private static void run(String line) throws Exception {
    var words = line.split("\t");
    switch (words[0]) {
      case "delays" -> delayAndRetry(words[1]);
      case "large" -> sendLarge(words[1]);
      case "relay" -> useRelayName(words[1]);
      case "allocate" -> allocate(words[1], words[2]);
      case "trace" -> System.out.println(started(new DefaultMQProducer("traced", true, null)).send(messageOf(words[1], "paid")).getMsgId());
      default -> MQAdminStartup.main0((line + "\t-n\t" + nameServer).split("\t"), null);
    }
  }

  private static void delayAndRetry(String topic) throws Exception {
    var message = messageOf(topic, "later");
    message.setDelayTimeLevel(18);
    producer.send(message);
    System.out.println("retries " + firstAccepted(topic, each -> each.getReconsumeTimes() == 2).getReconsumeTimes());
  }

  private static void sendLarge(String topic) throws Exception {
    producer.setCompressMsgBodyOverHowmuch(Integer.MAX_VALUE);
    producer.send(new Message(topic, new byte[producer.getMaxMessageSize()]));
    System.out.println("bytes " + firstAccepted(topic, each -> true).getBody().length);
  }

  private static void useRelayName(String topic) throws Exception {
    SendResult sent = producer.send(messageOf(topic, "paid"), new MessageQueue(topic, broker + "-relay", 1));
    MessageQueue queue = sent.getMessageQueue();
    var reader = new DefaultMQPullConsumer(topic);
    reader.setNamesrvAddr(nameServer);
    reader.setInstanceName("reader");
    reader.start();
    System.out.println("pulled " + textOf(reader.pull(queue, "*", sent.getQueueOffset(), 1).getMsgFoundList().get(0)));
    System.out.println("offsets " + List.of(reader.minOffset(queue), reader.searchOffset(queue, 0), reader.maxOffset(queue)));
    reader.getDefaultMQPullConsumerImpl().updateConsumeOffsetToBroker(queue, 1, false);
    var real = new MessageQueue(topic, broker, 1);
    System.out.println("saved " + List.of(reader.fetchConsumeOffset(queue, true), reader.fetchConsumeOffset(real, true)));
    for (String id : List.of(sent.getOffsetMsgId(), sent.getMsgId())) System.out.println("viewed " + textOf(producer.viewMessage(topic, id)));
    var later = messageOf(topic, "later");
    later.setDelayTimeSec(3_600);
    SendResult held = producer.send(later, queue);
    System.out.println("recalled " + producer.recallMessage(topic, held.getRecallHandle()).equals(held.getMsgId()));
    reader.shutdown();
  }

  /** Once two members have what the strategy gives them, each queue gets a message. Writes who consumed it. */
  private static void allocate(String topic, String name) throws Exception {
    var queues = new ArrayList<MessageQueue>();
    for (int id = 0; id < QUEUE_COUNT; id++) queues.add(new MessageQueue(topic, broker, id));
    Set<String> consumed = ConcurrentHashMap.newKeySet();
    var members = new ArrayList<DefaultMQPushConsumer>();
    for (String room : List.of("east", "west")) {
      var member = consumerOf(name, topic, each -> {
        if (textOf(each).equals(name)) consumed.add(each.getQueueId() + room);
        return true;
      });
      member.setInstanceName(room);
      member.setAllocateMessageQueueStrategy(strategyOf(name, room.equals("east") ? queues.subList(0, 1) : queues.subList(1, QUEUE_COUNT)));
      member.start();
      members.add(member);
    }
    var ids = members.stream().map(DefaultMQPushConsumer::buildMQClientId).toList();
    for (var member : members) {
      var own = member.getAllocateMessageQueueStrategy().allocate(name, member.buildMQClientId(), queues, ids);
      var taken = member.getDefaultMQPushConsumerImpl().getRebalanceImpl().getProcessQueueTable();
      await(() -> queues.stream().allMatch(queue -> own.contains(queue) == taken.containsKey(queue)));
    }
    for (var queue : queues) producer.send(messageOf(topic, name), queue);
    await(() -> consumed.size() >= QUEUE_COUNT);
    System.out.println(String.join(" ", new TreeSet<>(consumed)));
  }

  private static AllocateMessageQueueStrategy strategyOf(String name, List<MessageQueue> configured) {
    var byConfig = new AllocateMessageQueueByConfig();
    byConfig.setMessageQueueList(configured);
    var byRoom = new AllocateMessageQueueByMachineRoom();
    byRoom.setConsumeridcs(Set.of("east"));
    var rooms = new AllocateMachineRoomNearby.MachineRoomResolver() {
      @Override
      public String brokerDeployIn(MessageQueue queue) {
        return queue.getBrokerName().split("@")[0];
      }

      @Override
      public String consumerDeployIn(String clientId) {
        return clientId.split("@")[1];
      }
    };
    return switch (name) {
      case "average" -> new AllocateMessageQueueAveragely();
      case "circle" -> new AllocateMessageQueueAveragelyByCircle();
      case "hash" -> new AllocateMessageQueueConsistentHash();
      case "config" -> byConfig;
      case "room" -> byRoom;
      case "nearby" -> new AllocateMachineRoomNearby(new AllocateMessageQueueAveragely(), rooms);
      default -> throw new IllegalArgumentException(name);
    };
  }

  /** Consumes in the group with the topic's name, and fails the messages that are not accepted. */
  private static MessageExt firstAccepted(String topic, Predicate<MessageExt> accepts) throws Exception {
    var first = new CompletableFuture<MessageExt>();
    consumerOf(topic, topic, each -> accepts.test(each) && first.complete(each)).start();
    return first.get();
  }

  private static DefaultMQPushConsumer consumerOf(String group, String topic, Predicate<MessageExt> consume) throws Exception {
    var consumer = new DefaultMQPushConsumer(group);
    consumer.setNamesrvAddr(nameServer);
    consumer.subscribe(topic, "*");
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) ->
        consume.test(messages.get(0)) ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS : ConsumeConcurrentlyStatus.RECONSUME_LATER);
    return consumer;
  }

  private static DefaultMQProducer started(DefaultMQProducer producer) throws Exception {
    producer.setNamesrvAddr(nameServer);
    producer.setSendMsgTimeout(TIMEOUT_MS);
    producer.start();
    return producer;
  }

  private static void await(Callable<Boolean> condition) throws Exception {
    while (!condition.call()) Thread.sleep(POLL_MS);
  }

  private static Message messageOf(String topic, String body) {
    return new Message(topic, body.getBytes(UTF_8));
  }

  private static String textOf(MessageExt message) {
    return new String(message.getBody(), UTF_8);
  }
}
