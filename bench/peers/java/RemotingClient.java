import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.Consumer;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageConst;

/** RocketMQ's classic client with its defaults. It listens as a push consumer. */
public final class RemotingClient implements Load.Client {
  private static final int BATCH_DELAY_MS_MAX = 30_000;

  private final AclClientRPCHook signer = new AclClientRPCHook(new SessionCredentials(Load.user, Load.secret));
  private final String nameServer;
  private final DefaultMQProducer producer;
  private int backlogReadCount;

  public RemotingClient(String nameServer, List<String> topics) throws Exception {
    this.nameServer = nameServer;
    producer = new DefaultMQProducer(Load.TOPIC, signer);
    producer.setUseTLS(true);
    producer.setNamesrvAddr(nameServer);
    // Two threads of each producer wake at half this interval, also without setAutoBatch. At the default of 10 ms, 200 producers fill two cores.
    if (topics.get(0).startsWith(Load.WIDE_TOPIC_PREFIX)) producer.batchMaxDelayMs(BATCH_DELAY_MS_MAX);
    producer.start();
  }

  @Override
  public Load.Client another(List<String> topics) throws Exception {
    return new RemotingClient(nameServer, topics);
  }

  @Override
  public void send(Load.Outgoing outgoing, Consumer<Throwable> done) throws Exception {
    if (outgoing.messageGroup() == null) producer.send(messageOf(outgoing), callbackOf(done));
    else producer.send(messageOf(outgoing), new SelectMessageQueueByHash(), outgoing.messageGroup(), callbackOf(done));
  }

  @Override
  public void send(List<Load.Outgoing> batch, Consumer<Throwable> done) throws Exception {
    producer.send(batch.stream().map(RemotingClient::messageOf).toList(), callbackOf(done));
  }

  private static Message messageOf(Load.Outgoing outgoing) {
    Message message = new Message(outgoing.topic(), "", outgoing.key(), outgoing.body());
    if (outgoing.messageGroup() != null) message.getProperties().put(MessageConst.PROPERTY_SHARDING_KEY, outgoing.messageGroup());
    return message;
  }

  private static SendCallback callbackOf(Consumer<Throwable> done) {
    return new SendCallback() {
      @Override
      public void onSuccess(SendResult result) {
        done.accept(result.getSendStatus() == SendStatus.SEND_OK ? null : new IllegalStateException(result.toString()));
      }

      @Override
      public void onException(Throwable failure) {
        done.accept(failure);
      }
    };
  }

  @Override
  public void listen(Consumer<ByteBuffer> onBody) throws Exception {
    pushConsumer(Load.PACED_TOPIC, Load.PACED_TOPIC, onBody).start();
  }

  /** Each reading has a new consumer group. It uses the producer's connections, so that no handshake is measured. */
  @Override
  public void readBacklog(Load.Reading reading) throws Exception {
    var consumer = pushConsumer(Load.BACKLOG_TOPIC, Load.BACKLOG_TOPIC + backlogReadCount++, body -> reading.onMessage());
    consumer.setInstanceName(producer.getInstanceName());
    consumer.start();
    reading.awaitEnd();
    consumer.shutdown();
  }

  private DefaultMQPushConsumer pushConsumer(String topic, String group, Consumer<ByteBuffer> onBody) throws Exception {
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group, signer, new AllocateMessageQueueAveragely());
    consumer.setUseTLS(true);
    consumer.setNamesrvAddr(nameServer);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.subscribe(topic, "*");
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      messages.forEach(message -> onBody.accept(ByteBuffer.wrap(message.getBody())));
      return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    });
    return consumer;
  }
}
