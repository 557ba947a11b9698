import static java.nio.charset.StandardCharsets.US_ASCII;

import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/**
 * One life of an official client that sends and consumes every kind of message: {@code Traffic CLASS ADDRESS USER SECRET NAME PER_SECOND}.
 * A line on its input ends the sends, and the end of the input closes it. ledger.ts reads its output.
 */
public final class Traffic {
  /** Each key has a thread. */
  static final int KEY_COUNT = 4;
  private static final int BODY_SIZE_BYTES = 8 * 1024;
  private static final int DELAY_MS_MAX = 30_000;
  private static final int RETRIED_ONE_IN = 50;
  private static final int POISONED_ONE_IN = 500;
  private static final byte[] NOISE = new byte[BODY_SIZE_BYTES];

  static String user;
  static String secret;

  /** The messages of a key come from one thread, each after the outcome of the one before. */
  record Note(String kind, String sender, int key, long number, long dueMs) {
    static Note in(byte[] body) {
      String[] parts = new String(body, US_ASCII).split("[/ ]", 6);
      return new Note(parts[0], parts[1], Integer.parseInt(parts[2]), Long.parseLong(parts[3]), Long.parseLong(parts[4]));
    }

    String id() {
      return kind + "/" + sender + "/" + key + "/" + number + "/" + dueMs;
    }

    byte[] body() {
      byte[] body = NOISE.clone();
      byte[] head = (id() + " ").getBytes(US_ASCII);
      System.arraycopy(head, 0, body, 0, head.length);
      return body;
    }
  }

  /** Its public constructor takes an address, and starts the consumers. */
  interface Client {
    /** The kinds that it sends in turn. */
    List<String> kinds();

    /** Returns when the broker has acknowledged them. Only a batch has several. */
    void send(List<Note> notes) throws Exception;

    void close() throws Exception;
  }

  public static void main(String[] args) throws Exception {
    user = args[2];
    secret = args[3];
    new Random(1).nextBytes(NOISE);
    Client client = (Client) Class.forName(args[0]).getConstructor(String.class).newInstance(args[1]);
    ScheduledExecutorService senders = Executors.newScheduledThreadPool(KEY_COUNT);
    long pauseMicros = (long) (KEY_COUNT * 1e6 / Double.parseDouble(args[5]));
    for (int key = 0; key < KEY_COUNT; key++) {
      int own = key;
      AtomicLong turn = new AtomicLong();
      senders.scheduleWithFixedDelay(() -> send(client, args[4], own, turn.getAndIncrement()),
          key * pauseMicros / KEY_COUNT, pauseMicros, TimeUnit.MICROSECONDS);
    }
    say("started");
    System.in.read();
    senders.shutdown();
    senders.awaitTermination(1, TimeUnit.MINUTES);
    say("silent");
    while (System.in.read() >= 0) continue;
    client.close();
    System.exit(0);
  }

  private static void send(Client client, String sender, int key, long turn) {
    List<String> kinds = client.kinds();
    Random random = new Random();
    String planned = kinds.get((int) (turn % kinds.size()));
    String kind = !planned.equals("plain") ? planned
        : random.nextInt(POISONED_ONE_IN) == 0 ? "poisoned" : random.nextInt(RETRIED_ONE_IN) == 0 ? "retried" : planned;
    long dueMs = kind.equals("delayed") ? System.currentTimeMillis() + random.nextInt(DELAY_MS_MAX) : 0;
    Note first = new Note(kind, sender, key, 2 * turn, dueMs);
    List<Note> notes = kind.equals("batched") ? List.of(first, new Note(kind, sender, key, 2 * turn + 1, 0)) : List.of(first);
    long startNs = System.nanoTime();
    try {
      client.send(notes);
      for (Note note : notes) say("sent", note.id(), (System.nanoTime() - startNs) / 1e6);
      if (kind.equals("once")) client.send(notes);
    } catch (Exception failure) {
      say("failed", first.id(), failure.toString().replaceAll("\\s+", " "));
    }
  }

  /** Returns whether the consumer succeeds. */
  static boolean consume(String group, byte[] body, String messageId, boolean isFirstAttempt) {
    Note note = Note.in(body);
    if (note.kind().equals("poisoned") || (note.kind().equals("retried") && isFirstAttempt)) return false;
    say(Arrays.equals(body, note.body()) ? "got" : "damaged", note.id(), group, messageId);
    return true;
  }

  static void say(Object... words) {
    StringBuilder line = new StringBuilder().append(System.currentTimeMillis());
    for (Object word : words) line.append('\t').append(word);
    System.out.println(line);
  }
}
