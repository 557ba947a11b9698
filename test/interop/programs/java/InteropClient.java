import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientConfigurationBuilder;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.FilterExpressionType;
import org.apache.rocketmq.client.apis.consumer.MessageListener;
import org.apache.rocketmq.client.apis.consumer.PushConsumer;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.Message;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.apis.producer.Transaction;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;
import org.apache.rocketmq.shaded.io.grpc.StatusRuntimeException;

/**
 * The official Java client with its default settings, driven by foreign-client.ts, where the arguments and the
 * lines of the output are described.
 */
public final class InteropClient {
  private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();
  private static final PrintStream OUT = new PrintStream(System.out, true, UTF_8);
  private static final int LANES = 8;
  private static final long RETRY_PAUSE_MS = 200;
  private static final long SEND_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(Long.parseLong(System.getenv().getOrDefault("SEND_PAUSE_MS", "0")));
  private static final long WORK_NANOS = TimeUnit.MILLISECONDS.toNanos(20);
  private static final long SLOW_WORK_NANOS = TimeUnit.MILLISECONDS.toNanos(500);
  private static final long TOUR_SECONDS_MAX = 60;
  private static final FilterExpression GREETINGS =
      new FilterExpression("TAGS = 'greeting' AND KEYS STARTSWITH 'order'", FilterExpressionType.SQL92);

  private final ClientConfiguration configuration;
  private final String topic;

  private InteropClient(String endpoints, boolean isPlaintext, String topic) {
    ClientConfigurationBuilder builder = ClientConfiguration.newBuilder().setEndpoints(endpoints);
    if (isPlaintext) builder.enableSsl(false);
    String accessKey = System.getenv("ACCESS_KEY");
    if (accessKey != null) {
      builder.setCredentialProvider(new StaticSessionCredentialsProvider(accessKey, System.getenv("SECRET_KEY")));
    }
    this.configuration = builder.build();
    this.topic = topic;
  }

  public static void main(String[] args) throws Exception {
    InteropClient client = new InteropClient(args[1], args[2].equals("plaintext"), args[3]);
    if (args[0].equals("tour")) client.tour();
    else if (args[0].equals("order")) client.order();
    else if (args[0].equals("transactions")) client.transactions();
    else if (args[0].equals("mortal")) client.mortal();
    else if (args[0].equals("hanging")) client.hanging();
    else if (args[0].equals("mortal-simple")) client.mortalSimple();
    else client.load();
    say("closed");
  }

  /** The second message is consumed at the second attempt only. */
  private void tour() throws Exception {
    CountDownLatch consumed = new CountDownLatch(2);
    PushConsumer consumer = startPushConsumer(view -> {
      if (textOf(view).equals("again") && view.getDeliveryAttempt() == 1) return ConsumeResult.FAILURE;
      consumed.countDown();
      return ConsumeResult.SUCCESS;
    });
    try (Producer producer = startProducer()) {
      send(producer, PROVIDER.newMessageBuilder().setTopic(topic).setTag("greeting").setKeys("order-1"), "你好, mq-raft");
      send(producer, PROVIDER.newMessageBuilder().setTopic(topic).setTag("greeting").setKeys("order-2"), "again");
      receiveAll(2);
      if (!consumed.await(TOUR_SECONDS_MAX, TimeUnit.SECONDS)) throw new IllegalStateException("Not consumed in time");
    }
    consumer.close();
  }

  /** Consumes slowly until its input ends, or until the message "lethal" ends the process. */
  private void mortal() throws Exception {
    PushConsumer consumer = startPushConsumer(view -> {
      workOrDie(view);
      return ConsumeResult.SUCCESS;
    });
    new BufferedReader(new InputStreamReader(System.in, UTF_8)).readLine();
    consumer.close();
  }

  /** Fetches messages and finishes none, until it is killed. */
  private void hanging() throws Exception {
    startPushConsumer(view -> {
      for (;;) LockSupport.park();
    });
    new CountDownLatch(1).await();
  }

  /** Like `mortal` with a simple consumer, which runs until it is killed. */
  private void mortalSimple() throws Exception {
    SimpleConsumer consumer = startSimpleConsumer(FilterExpression.SUB_ALL);
    for (;;) {
      for (MessageView view : consumer.receive(16, Duration.ofSeconds(10))) {
        sayReceived("simple", view);
        workOrDie(view);
        consumer.ack(view);
      }
    }
  }

  private void workOrDie(MessageView view) {
    LockSupport.parkNanos(textOf(view).startsWith("slow") ? SLOW_WORK_NANOS : WORK_NANOS);
    if (!textOf(view).equals("lethal")) return;
    say("dying");
    Runtime.getRuntime().halt(1);
  }

  private void receiveAll(int count) throws Exception {
    long endAtNanos = System.nanoTime() + TimeUnit.SECONDS.toNanos(TOUR_SECONDS_MAX);
    Set<Object> acknowledged = ConcurrentHashMap.newKeySet();
    try (SimpleConsumer consumer = startSimpleConsumer(GREETINGS)) {
      while (acknowledged.size() < count) {
        if (System.nanoTime() > endAtNanos) throw new IllegalStateException("Not received in time");
        for (MessageView view : consumer.receive(16, Duration.ofSeconds(30))) {
          sayReceived("simple", view);
          consumer.ack(view);
          acknowledged.add(view.getMessageId());
        }
      }
    }
  }

  /** Sends in lanes until told to stop, and consumes until its input ends. */
  private void load() throws Exception {
    PushConsumer consumer = startPushConsumer(view -> ConsumeResult.SUCCESS);
    Producer producer = startProducer();
    AtomicInteger next = new AtomicInteger();
    CountDownLatch stopped = new CountDownLatch(1);
    Thread[] lanes = new Thread[LANES];
    for (int i = 0; i < LANES; i++) {
      lanes[i] = new Thread(() -> {
        while (stopped.getCount() > 0) {
          String body = topic + " " + next.getAndIncrement();
          try {
            send(producer, PROVIDER.newMessageBuilder().setTopic(topic).setTag("load"), body);
            LockSupport.parkNanos(SEND_PAUSE_NANOS);
          } catch (ClientException | StatusRuntimeException e) {
            say("failed", body, String.valueOf(e));
            pause();
          }
        }
      });
      lanes[i].start();
    }
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    commands.readLine();
    stopped.countDown();
    for (Thread lane : lanes) lane.join();
    say("stopped");
    commands.readLine();
    producer.close();
    consumer.close();
  }

  /**
   * Each lane sends the messages of one message group, one after the other, until told to stop; a push consumer and two
   * simple ones take them until the input ends. Some fail at first, or are not acknowledged.
   */
  private void order() throws Exception {
    PushConsumer push = startPushConsumer(view -> isToFail(view) ? ConsumeResult.FAILURE : ConsumeResult.SUCCESS);
    Producer producer = startProducer();
    CountDownLatch stopped = new CountDownLatch(1);
    CountDownLatch ended = new CountDownLatch(1);
    Thread[] lanes = new Thread[LANES];
    for (int i = 0; i < LANES; i++) {
      String group = "group-" + i;
      lanes[i] = new Thread(() -> {
        for (int number = 0; stopped.getCount() > 0; ) {
          String body = group + " " + number;
          try {
            send(producer, PROVIDER.newMessageBuilder().setTopic(topic).setMessageGroup(group), body);
            number++;
            LockSupport.parkNanos(SEND_PAUSE_NANOS);
          } catch (ClientException | StatusRuntimeException e) {
            say("failed", body, String.valueOf(e));
            pause();
          }
        }
      });
      lanes[i].start();
    }
    Thread[] pollers = {new Thread(() -> poll(ended)), new Thread(() -> poll(ended))};
    for (Thread poller : pollers) poller.start();
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    commands.readLine();
    stopped.countDown();
    for (Thread lane : lanes) lane.join();
    say("stopped");
    commands.readLine();
    ended.countDown();
    for (Thread poller : pollers) poller.join();
    producer.close();
    push.close();
  }

  private void poll(CountDownLatch ended) {
    try (SimpleConsumer consumer = startSimpleConsumer(FilterExpression.SUB_ALL)) {
      while (ended.getCount() > 0) {
        try {
          for (MessageView view : consumer.receive(16, Duration.ofSeconds(10))) {
            sayReceived("simple", view);
            if (!isToFail(view)) consumer.ack(view);
          }
        } catch (ClientException | StatusRuntimeException e) {
          // A node was killed: what was received comes again. The client does not wrap a broken connection.
          pause();
        }
      }
    } catch (Exception e) {
      throw new IllegalStateException(e);
    }
  }

  private static boolean isToFail(MessageView view) {
    return view.getDeliveryAttempt() == 1 && textOf(view).endsWith("17");
  }

  private SimpleConsumer startSimpleConsumer(FilterExpression filter) throws Exception {
    return started(() -> PROVIDER.newSimpleConsumerBuilder()
        .setClientConfiguration(configuration).setConsumerGroup(topic + "-simple")
        .setAwaitDuration(Duration.ofSeconds(5))
        .setSubscriptionExpressions(Collections.singletonMap(topic, filter)).build());
  }

  private void transactions() throws Exception {
    Map<String, Transaction> open = new HashMap<>();
    Producer producer = started(() -> PROVIDER.newProducerBuilder().setClientConfiguration(configuration)
        .setTopics(topic).setTransactionChecker(view -> {
          say("checked", textOf(view));
          return TransactionResolution.valueOf(view.getTag().orElseThrow());
        }).build());
    say("ready");
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    for (String line = commands.readLine(); line != null; line = commands.readLine()) {
      String[] words = line.split(" ");
      String body = words[words.length - 1];
      try {
        if (words[0].equals("half")) {
          Transaction transaction = producer.beginTransaction();
          producer.send(PROVIDER.newMessageBuilder().setTopic(topic).setTag(words[1]).setBody(body.getBytes(UTF_8)).build(), transaction);
          open.put(body, transaction);
        } else if (words[0].equals("commit")) open.get(body).commit();
        else open.get(body).rollback();
        say("done", words[0], body);
      } catch (ClientException | StatusRuntimeException e) {
        say("failed", words[0] + " " + body, String.valueOf(e));
      }
    }
    producer.close();
  }

  private Producer startProducer() throws Exception {
    return started(() -> PROVIDER.newProducerBuilder().setClientConfiguration(configuration).setTopics(topic).build());
  }

  private PushConsumer startPushConsumer(MessageListener listener) throws Exception {
    return started(() -> PROVIDER.newPushConsumerBuilder().setClientConfiguration(configuration)
        .setConsumerGroup(topic + "-push").setSubscriptionExpressions(everythingOf(topic))
        .setMessageListener(view -> {
          sayReceived("push", view);
          return listener.consume(view);
        }).build());
  }

  /**
   * The client loads its classes within the 3 s of its first call. Where the machine has no core for that, it gives
   * the call up before it has sent it, and version 5.0.5 does not try again. Any other failure is one.
   */
  private static <T> T started(Callable<T> start) throws Exception {
    for (;;) {
      try {
        return start.call();
      } catch (IllegalStateException e) {
        String cause = String.valueOf(e.getCause());
        boolean wasSent = !cause.contains("started after deadline exceeded") && !cause.contains("waiting_for_connection");
        if (wasSent) throw e;
      }
    }
  }

  private static Map<String, FilterExpression> everythingOf(String topic) {
    return Collections.singletonMap(topic, FilterExpression.SUB_ALL);
  }

  /** If the last attempt times out or loses its connection, the client throws gRPC's exception, not its own. */
  private static void send(Producer producer, org.apache.rocketmq.client.apis.message.MessageBuilder builder, String body)
      throws ClientException {
    Message message = builder.setBody(body.getBytes(UTF_8)).build();
    say("sent", producer.send(message).getMessageId().toString(), body);
  }

  private static String textOf(MessageView view) {
    return UTF_8.decode(view.getBody().duplicate()).toString();
  }

  private static void sayReceived(String way, MessageView view) {
    say("received", way, view.getMessageId().toString(), String.valueOf(view.getDeliveryAttempt()),
        view.getTag().orElse(""), String.join(",", view.getKeys()), textOf(view));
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
