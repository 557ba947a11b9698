import java.util.function.Consumer;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/** RocketMQ's classic client with its defaults. It consumes by {@code push} or {@code pull}. */
public final class RemotingClient implements Load.Client {
  private final String nameServer;
  private final DefaultMQProducer producer;

  public RemotingClient(String nameServer) throws Exception {
    this.nameServer = nameServer;
    boolean isSecured = Load.user != null;
    producer = new DefaultMQProducer("bench", isSecured ? new AclClientRPCHook(new SessionCredentials(Load.user, Load.secret)) : null);
    producer.setUseTLS(isSecured);
    producer.setNamesrvAddr(nameServer);
    producer.start();
  }

  @Override
  public void send(String key, byte[] body, Consumer<Throwable> done) throws Exception {
    producer.send(new Message(Load.TOPIC, "", key, body), new SendCallback() {
      @Override
      public void onSuccess(SendResult result) {
        done.accept(result.getSendStatus() == SendStatus.SEND_OK ? null : new IllegalStateException(result.toString()));
      }

      @Override
      public void onException(Throwable failure) {
        done.accept(failure);
      }
    });
  }

  @Override
  public AutoCloseable consume(String way, Runnable onMessage) throws Exception {
    return way.equals("push") ? push(onMessage) : pull(onMessage);
  }

  private AutoCloseable push(Runnable onMessage) throws Exception {
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer("push");
    consumer.setNamesrvAddr(nameServer);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.subscribe(Load.TOPIC, "*");
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      messages.forEach(message -> onMessage.run());
      return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    });
    consumer.start();
    return consumer::shutdown;
  }

  private AutoCloseable pull(Runnable onMessage) throws Exception {
    DefaultLitePullConsumer consumer = new DefaultLitePullConsumer("pull");
    consumer.setNamesrvAddr(nameServer);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.subscribe(Load.TOPIC, "*");
    consumer.start();
    Pollers pollers = new Pollers(1, () -> consumer.poll().forEach(message -> onMessage.run()));
    return () -> {
      pollers.stop();
      consumer.shutdown();
    };
  }
}
