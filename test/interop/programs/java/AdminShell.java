import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.tools.command.MQAdminStartup;

/**
 * Runs each line of its input as a command of mqadmin, all in one JVM, and writes "done" after each. The lines "start" and
 * "stop" control a producer and a consumer for the commands to look at. Arguments: see foreign-client.ts.
 */
public class AdminShell {
  public static void main(String[] args) throws Exception {
    System.setErr(System.out);
    var nameServer = args[1];
    var producer = new DefaultMQProducer("shop");
    var consumer = new DefaultMQPushConsumer("billing");
    producer.setNamesrvAddr(nameServer);
    consumer.setNamesrvAddr(nameServer);
    var input = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    for (String line; (line = input.readLine()) != null; ) {
      if (line.equals("start")) {
        start(producer, consumer, args[3]);
      } else if (line.equals("stop")) {
        consumer.shutdown();
        producer.shutdown();
      } else {
        MQAdminStartup.main0((line + " -n " + nameServer).split(" "), null);
      }
      System.out.println("\ndone");
    }
    System.exit(0);
  }

  static void start(DefaultMQProducer producer, DefaultMQPushConsumer consumer, String topic) throws Exception {
    producer.start();
    for (int i = 0; i < 3; i++) {
      var message = new Message(topic, "paid", "order-" + i, ("payment " + i).getBytes(UTF_8));
      var result = producer.send(message, (queues, sent, argument) -> queues.get(0), null, 20_000);
      if (i == 0) System.out.println("ids " + result.getMsgId() + " " + result.getOffsetMsgId());
    }
    consumer.subscribe(topic, "*");
    consumer.registerMessageListener(
        (MessageListenerConcurrently) (messages, context) -> ConsumeConcurrentlyStatus.CONSUME_SUCCESS);
    consumer.start();
    System.out.println("client " + consumer.buildMQClientId());
  }
}
