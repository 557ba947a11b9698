import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/**
 * Load from an official client: {@code Load CLIENT_CLASS ADDRESS BODY_SIZE_BYTES [USER SECRET]}. It answers each line of its
 * input with one line of JSON: {@code send IN_FLIGHT SECONDS} or {@code consume WAY COUNT}.
 */
public final class Load {
  static final String TOPIC = "bench";
  private static final long FIRST_SEND_SECONDS_MAX = 90;
  private static final long WAIT_SECONDS_MAX = 600;
  private static final long RETRY_PAUSE_MS = 200;
  private static final long NS_PER_SECOND = 1_000_000_000L;

  /** null: no signatures and no TLS. */
  static String user;
  static String secret;

  interface Client {
    /** Calls back with null when the message is acknowledged. */
    void send(String key, byte[] body, Consumer<Throwable> done) throws Exception;

    /** Reads the topic from its start as a new group, until the result is closed. */
    AutoCloseable consume(String way, Runnable onMessage) throws Exception;
  }

  private final Client client;
  private final byte[] body;
  private long keyCount;

  private Load(Client client, int bodySizeBytes) {
    this.client = client;
    body = new byte[bodySizeBytes];
    new Random(1).nextBytes(body);
  }

  public static void main(String[] args) {
    try {
      if (args.length > 3) {
        user = args[3];
        secret = args[4];
      }
      Client client = (Client) Class.forName(args[0]).getConstructor(String.class).newInstance(args[1]);
      Load load = new Load(client, Integer.parseInt(args[2]));
      load.awaitFirstSend();
      System.out.println("{}");
      BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
      for (String line; (line = input.readLine()) != null; ) {
        String[] words = line.split(" ");
        System.out.println(words[0].equals("send")
            ? load.send(Integer.parseInt(words[1]), Double.parseDouble(words[2]))
            : load.consume(words[1], Integer.parseInt(words[2])));
      }
    } catch (Exception e) {
      e.printStackTrace();
      Runtime.getRuntime().halt(1);
    }
    // The threads of a client would keep the process alive.
    Runtime.getRuntime().halt(0);
  }

  /** The servers may still be electing a leader. */
  private void awaitFirstSend() throws Exception {
    long endNs = System.nanoTime() + FIRST_SEND_SECONDS_MAX * NS_PER_SECOND;
    for (;;) {
      CompletableFuture<Throwable> outcome = new CompletableFuture<>();
      sendOne(outcome::complete);
      Throwable failure = outcome.get(WAIT_SECONDS_MAX, TimeUnit.SECONDS);
      if (failure == null) return;
      if (System.nanoTime() > endNs) throw new IllegalStateException("No send succeeded", failure);
      Thread.sleep(RETRY_PAUSE_MS);
    }
  }

  /** The clients report some refusals by an exception and others to the callback. */
  private void sendOne(Consumer<Throwable> done) {
    try {
      client.send("key-" + keyCount++, body, done);
    } catch (Exception refusal) {
      done.accept(refusal);
    }
  }

  private String send(int inFlight, double seconds) throws InterruptedException {
    Semaphore free = new Semaphore(inFlight);
    List<Long> latenciesNs = Collections.synchronizedList(new ArrayList<>());
    AtomicInteger refused = new AtomicInteger();
    long startNs = System.nanoTime();
    while (System.nanoTime() - startNs < seconds * NS_PER_SECOND) {
      acquire(free, 1);
      long sentAtNs = System.nanoTime();
      sendOne(failure -> {
        if (failure == null) latenciesNs.add(System.nanoTime() - sentAtNs);
        else refused.incrementAndGet();
        free.release();
      });
    }
    acquire(free, inFlight);
    double perSecond = rate(latenciesNs.size(), startNs);
    if (latenciesNs.isEmpty()) throw new IllegalStateException("Every send was refused");
    Collections.sort(latenciesNs);
    return String.format(Locale.ROOT,
        "{\"messages\":%d,\"refused\":%d,\"messagesPerSecond\":%f,\"p50Ms\":%f,\"p99Ms\":%f,\"p999Ms\":%f,\"maxMs\":%f}",
        latenciesNs.size(), refused.get(), perSecond,
        quantileMs(latenciesNs, 0.5), quantileMs(latenciesNs, 0.99), quantileMs(latenciesNs, 0.999), quantileMs(latenciesNs, 1));
  }

  /** The time runs from the first message, because joining a group takes some clients seconds. */
  private String consume(String way, int count) throws Exception {
    CountDownLatch first = new CountDownLatch(1);
    CountDownLatch all = new CountDownLatch(count);
    AutoCloseable consumer = client.consume(way, () -> {
      first.countDown();
      all.countDown();
    });
    await(first);
    long startNs = System.nanoTime();
    await(all);
    double perSecond = rate(count, startNs);
    consumer.close();
    return String.format(Locale.ROOT, "{\"messagesPerSecond\":%f}", perSecond);
  }

  private static void acquire(Semaphore free, int count) throws InterruptedException {
    if (!free.tryAcquire(count, WAIT_SECONDS_MAX, TimeUnit.SECONDS)) throw new IllegalStateException("A send got no answer");
  }

  private static void await(CountDownLatch left) throws InterruptedException {
    if (!left.await(WAIT_SECONDS_MAX, TimeUnit.SECONDS)) throw new IllegalStateException(left.getCount() + " messages did not come");
  }

  private static double rate(int count, long startNs) {
    return (double) count * NS_PER_SECOND / (System.nanoTime() - startNs);
  }

  private static double quantileMs(List<Long> sortedNs, double share) {
    return sortedNs.get((int) Math.ceil(share * sortedNs.size()) - 1) / 1e6;
  }
}
