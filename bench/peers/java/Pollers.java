import java.util.ArrayList;
import java.util.List;

/** Threads that poll until they are stopped. A poll that fails ends the program. */
final class Pollers {
  interface Poll {
    void run() throws Exception;
  }

  private final List<Thread> threads = new ArrayList<>();
  private volatile boolean isStopped;

  Pollers(int count, Poll poll) {
    while (threads.size() < count) threads.add(new Thread(() -> repeat(poll)));
    threads.forEach(Thread::start);
  }

  void stop() throws InterruptedException {
    isStopped = true;
    for (Thread thread : threads) thread.join();
  }

  private void repeat(Poll poll) {
    try {
      while (!isStopped) poll.run();
    } catch (Exception e) {
      e.printStackTrace();
      Runtime.getRuntime().halt(1);
    }
  }
}
