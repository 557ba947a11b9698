import java.util.ArrayList;
import java.util.List;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** RocketMQ's classic client, with a concurrent and an orderly push consumer. */
public final class ClassicTraffic implements Traffic.Client, TransactionListener {
  private static final int RETRY_COUNT_MAX = 2;
  /** One second in RocketMQ's default list. */
  private static final int RETRY_DELAY_LEVEL = 1;

  private final AclClientRPCHook signer = new AclClientRPCHook(new SessionCredentials(Traffic.user, Traffic.secret));
  private final List<DefaultMQPushConsumer> consumers = new ArrayList<>();
  private final TransactionMQProducer producer = new TransactionMQProducer("endurance", signer);
  private final String nameServer;

  public ClassicTraffic(String nameServer) throws Exception {
    this.nameServer = nameServer;
    var concurrent = consumer("classic", "plain", "delayed", "transactional", "urgent", "once");
    concurrent.setMaxReconsumeTimes(RETRY_COUNT_MAX);
    concurrent.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      context.setDelayLevelWhenNextConsume(RETRY_DELAY_LEVEL);
      return consume("classic", messages) ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS : ConsumeConcurrentlyStatus.RECONSUME_LATER;
    });
    consumer("orderly", "ordered").registerMessageListener((MessageListenerOrderly) (messages, context) ->
        consume("orderly", messages) ? ConsumeOrderlyStatus.SUCCESS : ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT);
    for (var consumer : consumers) consumer.start();
    producer.setUseTLS(true);
    producer.setNamesrvAddr(nameServer);
    producer.setTransactionListener(this);
    producer.start();
  }

  @Override
  public List<String> kinds() {
    return List.of("plain", "selected", "delayed", "plain", "committed", "batched", "plain", "selected", "once", "checked", "rolledBack");
  }

  @Override
  public void send(List<Traffic.Note> notes) throws Exception {
    Traffic.Note note = notes.get(0);
    SendResult result = switch (note.kind()) {
      case "batched" -> producer.send(notes.stream().map(each -> messageOf("plain", each)).toList());
      case "selected" -> producer.send(messageOf("ordered", note), new SelectMessageQueueByHash(), note.sender() + note.key());
      case "committed", "checked", "rolledBack" -> producer.sendMessageInTransaction(messageOf("transactional", note), null);
      case "delayed" -> {
        Message message = messageOf("delayed", note);
        message.setDeliverTimeMs(note.dueMs());
        yield producer.send(message);
      }
      case "once" -> {
        Message message = messageOf("once", note);
        message.putUserProperty("ONCE_KEY", note.id());
        yield producer.send(message);
      }
      default -> producer.send(messageOf("plain", note));
    };
    if (result.getSendStatus() != SendStatus.SEND_OK) throw new IllegalStateException(result.toString());
  }

  @Override
  public LocalTransactionState executeLocalTransaction(Message message, Object unused) {
    return Traffic.Note.in(message.getBody()).kind().equals("checked") ? LocalTransactionState.UNKNOW : outcomeOf(message);
  }

  @Override
  public LocalTransactionState checkLocalTransaction(MessageExt message) {
    return outcomeOf(message);
  }

  @Override
  public void close() {
    consumers.forEach(DefaultMQPushConsumer::shutdown);
    producer.shutdown();
  }

  private DefaultMQPushConsumer consumer(String group, String... topics) throws Exception {
    var consumer = new DefaultMQPushConsumer(group, signer, new AllocateMessageQueueAveragely());
    consumer.setUseTLS(true);
    consumer.setNamesrvAddr(nameServer);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    for (String topic : topics) consumer.subscribe(topic, "*");
    consumers.add(consumer);
    return consumer;
  }

  /** By default a listener gets one message at a time. */
  private static boolean consume(String group, List<MessageExt> messages) {
    MessageExt message = messages.get(0);
    return Traffic.consume(group, message.getBody(), message.getMsgId(), message.getReconsumeTimes() == 0);
  }

  private static LocalTransactionState outcomeOf(Message message) {
    boolean isRolledBack = Traffic.Note.in(message.getBody()).kind().equals("rolledBack");
    return isRolledBack ? LocalTransactionState.ROLLBACK_MESSAGE : LocalTransactionState.COMMIT_MESSAGE;
  }

  private static Message messageOf(String topic, Traffic.Note note) {
    return new Message(topic, note.kind(), note.id(), note.body());
  }
}
