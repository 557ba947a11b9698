import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.zip.CRC32;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/**
 * One branch of the fault suite's bank (test/jepsen-like/workloads/bank.ts), called with `steps ENDPOINTS plaintext classic|grpc`.
 * It sends each line of its input as a transfer. Its handler books each transfer's debit (classic) or credit (gRPC) in the ledger.
 * After the line `hang`, the handler stops between its next send and the acknowledgement.
 *
 * It writes `stored TOPIC TEXT`, `unknown TOPIC TEXT REASON`, `handled TRANSFER` and `hanging`.
 */
public final class Bank {
  private static final PrintStream OUT = new PrintStream(System.out, true, UTF_8);
  private static final String TRANSFERS = "bank-transfers";
  private static final String LEDGER = "bank-ledger";
  private static final Duration RETRY_PAUSE = Duration.ofMillis(200);
  private static final Duration INVISIBLE = Duration.ofSeconds(10);
  private static final int ROUTE_PERIOD_MS = 1_000;
  private static final int BATCH = 16;

  private interface Sender {
    void send(String topic, String key, byte[] body) throws Exception;
  }

  private static volatile Sender sender;
  private static volatile boolean mustHang;

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    if (args[3].equals("classic")) startClassic(args[1]);
    else startGrpc(args[1]);
    var lines = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    for (String line = lines.readLine(); line != null; line = lines.readLine()) {
      if (line.equals("hang")) mustHang = true;
      else send(TRANSFERS, line);
    }
    Runtime.getRuntime().halt(0);
  }

  private static void startClassic(String nameServers) throws Exception {
    System.setProperty("rocketmq.client.rebalance.waitInterval", String.valueOf(ROUTE_PERIOD_MS));
    var producer = new DefaultMQProducer("bank");
    producer.setNamesrvAddr(nameServers);
    producer.setPollNameServerInterval(ROUTE_PERIOD_MS);
    producer.start();
    sender = (topic, key, body) -> {
      var message = new Message(topic, body);
      message.putUserProperty("ONCE_KEY", key);
      var status = producer.send(message).getSendStatus();
      if (status != SendStatus.SEND_OK) throw new IllegalStateException(status.name());
    };
    var consumer = new DefaultMQPushConsumer("bank-debit");
    consumer.setNamesrvAddr(nameServers);
    consumer.setPollNameServerInterval(ROUTE_PERIOD_MS);
    consumer.setHeartbeatBrokerInterval(ROUTE_PERIOD_MS);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.subscribe(TRANSFERS, "*");
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      for (var message : messages) handle(new String(message.getBody(), UTF_8), true);
      return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    });
    consumer.start();
  }

  private static void startGrpc(String endpoints) throws Exception {
    var provider = ClientServiceProvider.loadService();
    var configuration = ClientConfiguration.newBuilder().setEndpoints(endpoints).enableSsl(false).build();
    var producer = provider.newProducerBuilder().setClientConfiguration(configuration).build();
    sender = (topic, key, body) ->
        producer.send(provider.newMessageBuilder().setTopic(topic).addProperty("ONCE_KEY", key).setBody(body).build());
    var consumer = provider.newSimpleConsumerBuilder().setClientConfiguration(configuration).setConsumerGroup("bank-credit")
        .setAwaitDuration(Duration.ofSeconds(1)).setSubscriptionExpressions(Map.of(TRANSFERS, FilterExpression.SUB_ALL)).build();
    new Thread(() -> {
      while (true) {
        try {
          for (var message : consumer.receive(BATCH, INVISIBLE)) {
            handle(UTF_8.decode(message.getBody()).toString(), false);
            consumer.ack(message);
          }
        } catch (ClientException | RuntimeException error) {
          System.err.println(error);
          LockSupport.parkNanos(RETRY_PAUSE.toNanos());
        }
      }
    }).start();
  }

  /** A transfer is `KEY:FROM:TO:AMOUNT`, and a ledger entry `KEY:ACCOUNT:AMOUNT`. */
  private static void handle(String body, boolean isDebit) {
    String transfer = body.substring(0, body.indexOf('|'));
    Object[] parts = transfer.split(":");
    send(LEDGER, String.format(isDebit ? "debit-%1$s:%2$s:-%4$s" : "credit-%1$s:%3$s:%4$s", parts));
    while (mustHang) {
      say("hanging");
      LockSupport.park();
    }
    say("handled", transfer);
  }

  /** Retries until it has a receipt, each time with a new message id. The body has the form of workloads/body.ts. */
  private static void send(String topic, String text) {
    String words = text + "|bank|0|";
    var crc = new CRC32();
    crc.update(words.getBytes(UTF_8));
    while (true) {
      try {
        sender.send(topic, text.split(":")[0], (words + crc.getValue() + "|").getBytes(UTF_8));
        say("stored", topic, text);
        return;
      } catch (Exception error) {
        say("unknown", topic, text, (error + " " + error.getCause()).replaceAll("\\s+", " "));
        LockSupport.parkNanos(RETRY_PAUSE.toNanos());
      }
    }
  }

  private static void say(String... fields) {
    OUT.println(String.join("\t", fields));
  }
}
