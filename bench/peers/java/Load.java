import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;

/**
 * Load from an official client, over TLS: {@code Load CLIENT_CLASS USER SECRET}. It answers each line of its input with one line of
 * JSON. {@code open ADDRESS} connects to a cluster; the other commands name a cluster by its position among those:
 * {@code send CLUSTER SHAPE IN_FLIGHT SECONDS}, {@code receive CLUSTER COUNT}, {@code pace CLUSTER PER_SECOND SECONDS}.
 */
public final class Load {
  static final String TOPIC = "bench";
  /** Has no backlog, so its consumer gets each message at once. */
  static final String PACED_TOPIC = "bench-paced";
  static final int QUEUE_COUNT = 4;
  private static final int BODY_SIZE_BYTES = 1024;
  private static final int BATCH_SIZE = 16;
  private static final int MESSAGE_GROUP_COUNT = 1000;
  private static final long WAIT_SECONDS_MAX = 90;
  private static final long RETRY_PAUSE_MS = 200;
  private static final long NS_PER_SECOND = 1_000_000_000L;

  static String user;
  static String secret;

  /** {@code messageGroup} is null unless the message is ordered. */
  record Outgoing(String topic, String key, String messageGroup, byte[] body) {}

  interface Client {
    /** Calls back with null when the message is acknowledged. */
    void send(Outgoing message, Consumer<Throwable> done) throws Exception;

    default void send(List<Outgoing> batch, Consumer<Throwable> done) throws Exception {
      throw new UnsupportedOperationException("Only the classic client sends batches");
    }

    /** Consumes and acknowledges {@link #PACED_TOPIC} from now on. */
    void listen(Consumer<ByteBuffer> onBody) throws Exception;

    /** Receives and acknowledges at least {@code count} messages of {@link #TOPIC}, and returns how many. */
    default int receive(int count) throws Exception {
      throw new UnsupportedOperationException("Only the gRPC client measures a backlog");
    }
  }

  private final Client client;
  private final byte[] body = new byte[BODY_SIZE_BYTES];
  private final List<Long> latenciesNs = Collections.synchronizedList(new ArrayList<>());
  private final AtomicInteger refusedCount = new AtomicInteger();
  /** The planned times of the paced messages that have neither arrived nor been refused. */
  private final Set<Long> awaitedNs = ConcurrentHashMap.newKeySet();
  private volatile boolean hasConsumed;
  private long keyCount;

  private Load(Client client) throws Exception {
    this.client = client;
    new Random(1).nextBytes(body);
    awaitSend(TOPIC);
    awaitSend(PACED_TOPIC);
  }

  public static void main(String[] args) {
    try {
      user = args[1];
      secret = args[2];
      List<Load> loads = new ArrayList<>();
      BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
      for (String line; (line = input.readLine()) != null; ) {
        String[] words = line.split(" ");
        if (words[0].equals("open")) {
          loads.add(new Load((Client) Class.forName(args[0]).getConstructor(String.class).newInstance(words[1])));
          System.out.println("{\"cluster\":" + (loads.size() - 1) + "}");
        } else System.out.println(loads.get(Integer.parseInt(words[1])).run(words));
      }
    } catch (Exception e) {
      e.printStackTrace();
      Runtime.getRuntime().halt(1);
    }
    // The threads of a client would keep the process alive.
    Runtime.getRuntime().halt(0);
  }

  private String run(String[] words) throws Exception {
    if (words[0].equals("pace") && !hasConsumed) startConsumer();
    latenciesNs.clear();
    refusedCount.set(0);
    long startNs = System.nanoTime();
    int count = switch (words[0]) {
      case "send" -> send(words[2], Integer.parseInt(words[3]), Double.parseDouble(words[4]));
      case "receive" -> client.receive(Integer.parseInt(words[2]));
      case "pace" -> pace(Integer.parseInt(words[2]), Double.parseDouble(words[3]));
      default -> throw new IllegalArgumentException(words[0]);
    };
    double perSecond = (double) count * NS_PER_SECOND / (System.nanoTime() - startNs);
    Collections.sort(latenciesNs);
    return String.format(Locale.ROOT,
        "{\"messages\":%d,\"refused\":%d,\"messagesPerSecond\":%f,\"p50Ms\":%f,\"p99Ms\":%f,\"p999Ms\":%f}",
        count, refusedCount.get(), perSecond, quantileMs(0.5), quantileMs(0.99), quantileMs(0.999));
  }

  /** A closed loop: each answer permits the next send. */
  private int send(String shape, int inFlight, double seconds) throws Exception {
    int size = shape.equals("batch") ? BATCH_SIZE : 1;
    Semaphore free = new Semaphore(inFlight);
    String keyPrefix = shape.equals("chinese") ? "\u8ba2\u5355-" : "key-";
    for (long startNs = System.nanoTime(); System.nanoTime() - startNs < seconds * NS_PER_SECOND; ) {
      acquire(free, size);
      String messageGroup = shape.equals("ordered") ? "group-" + keyCount % MESSAGE_GROUP_COUNT : null;
      List<Outgoing> batch = new ArrayList<>(size);
      while (batch.size() < size) batch.add(new Outgoing(TOPIC, keyPrefix + keyCount++, messageGroup, body));
      long sentAtNs = System.nanoTime();
      Consumer<Throwable> done = failure -> {
        if (failure == null) latenciesNs.add(System.nanoTime() - sentAtNs);
        else refusedCount.incrementAndGet();
        free.release(size);
      };
      if (size == 1) sendOne(batch.get(0), done);
      else client.send(batch, done);
    }
    acquire(free, inFlight);
    return size * latenciesNs.size();
  }

  /** An open loop. Latency counts from the planned time of a send, so a stall also counts for the sends that it holds back. */
  private int pace(int perSecond, double seconds) throws InterruptedException {
    long startNs = System.nanoTime();
    for (long at = 0; at < perSecond * seconds; at++) {
      long plannedNs = startNs + at * NS_PER_SECOND / perSecond;
      while (System.nanoTime() < plannedNs) LockSupport.parkNanos(plannedNs - System.nanoTime());
      byte[] stamped = ByteBuffer.wrap(body.clone()).putLong(plannedNs).array();
      awaitedNs.add(plannedNs);
      sendOne(new Outgoing(PACED_TOPIC, "key-" + keyCount++, null, stamped), failure -> {
        if (failure != null && awaitedNs.remove(plannedNs)) refusedCount.incrementAndGet();
      });
    }
    for (long endNs = deadlineNs(); !awaitedNs.isEmpty(); Thread.sleep(RETRY_PAUSE_MS)) {
      if (System.nanoTime() > endNs) throw new IllegalStateException(awaitedNs.size() + " messages did not come");
    }
    return latenciesNs.size();
  }

  /** Returns when the consumer has got a message, because joining a group takes some clients seconds. */
  private void startConsumer() throws Exception {
    client.listen(received -> {
      long plannedNs = received.getLong();
      synchronized (latenciesNs) {
        if (awaitedNs.remove(plannedNs)) latenciesNs.add(System.nanoTime() - plannedNs);
      }
      hasConsumed = true;
    });
    for (long endNs = deadlineNs(); !hasConsumed; Thread.sleep(RETRY_PAUSE_MS)) {
      if (System.nanoTime() > endNs) throw new IllegalStateException("The consumer got no message");
      awaitSend(PACED_TOPIC);
    }
  }

  /** The servers may still be electing a leader. */
  private void awaitSend(String topic) throws Exception {
    for (long endNs = deadlineNs(); ; Thread.sleep(RETRY_PAUSE_MS)) {
      CompletableFuture<Throwable> outcome = new CompletableFuture<>();
      sendOne(new Outgoing(topic, "key-" + keyCount++, null, body), outcome::complete);
      Throwable failure = outcome.get(WAIT_SECONDS_MAX, TimeUnit.SECONDS);
      if (failure == null) return;
      if (System.nanoTime() > endNs) throw new IllegalStateException("No send succeeded", failure);
    }
  }

  /** The clients report some refusals by an exception and others to the callback. */
  private void sendOne(Outgoing message, Consumer<Throwable> done) {
    try {
      client.send(message, done);
    } catch (Exception refusal) {
      done.accept(refusal);
    }
  }

  private static void acquire(Semaphore free, int count) throws InterruptedException {
    if (!free.tryAcquire(count, WAIT_SECONDS_MAX, TimeUnit.SECONDS)) throw new IllegalStateException("A send got no answer");
  }

  private static long deadlineNs() {
    return System.nanoTime() + WAIT_SECONDS_MAX * NS_PER_SECOND;
  }

  private double quantileMs(double share) {
    return latenciesNs.isEmpty() ? 0 : latenciesNs.get((int) Math.ceil(share * latenciesNs.size()) - 1) / 1e6;
  }
}
