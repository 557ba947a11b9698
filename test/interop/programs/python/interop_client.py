"""The official Python client with its default settings, driven by foreign-client.ts, where the arguments and the
lines of the output are described."""

import itertools
import os
import sys
import threading
import time

from rocketmq import (ClientConfiguration, ConsumeResult, Credentials,
                      FilterExpression, LitePushConsumer, Message, MessageListener, Producer,
                      PushConsumer, SimpleConsumer, TransactionChecker,
                      TransactionResolution)
from rocketmq.grpc_protocol import FilterType

LANES = 8
RETRY_PAUSE_SECONDS = 0.2
TOUR_SECONDS_MAX = 60
LATER_COUNT = 60
AHEAD_MS = 8_000
PERIOD_MS = 50
GREETINGS = FilterExpression("TAGS = 'greeting' AND KEYS STARTSWITH 'order'", FilterType.SQL)
print_lock = threading.Lock()


def say(*fields):
    with print_lock:
        print(*fields, sep="\t", flush=True)


def say_received(way, message):
    keys = ",".join(sorted(message.keys))
    say("received", way, message.message_id, message.delivery_attempt, message.tag or "", keys, message.body.decode())


class Listener(MessageListener):
    def __init__(self, consume):
        self._consume = consume

    def consume(self, message):
        say_received("push", message)
        return ConsumeResult.SUCCESS if self._consume(message) else ConsumeResult.FAILURE


class TagChecker(TransactionChecker):
    def check(self, message):
        say("checked", message.body.decode())
        return TransactionResolution.COMMIT if message.tag == "COMMIT" else TransactionResolution.ROLLBACK


class Client:
    def __init__(self, endpoints, tls, topic):
        key = os.environ.get("ACCESS_KEY")
        credentials = Credentials() if key is None else Credentials(key, os.environ["SECRET_KEY"])
        self._configuration = ClientConfiguration(endpoints, credentials)
        self._tls = {"tls_enable": True} if tls == "tls" else {}
        self._topic = topic

    def tour(self):
        """The second message is consumed at the second attempt only."""
        consumed = threading.Semaphore(0)

        def consume(message):
            if message.body == b"again" and message.delivery_attempt == 1:
                return False
            consumed.release()
            return True

        consumer = self._start_push_consumer(consume)
        producer = self._start_producer()
        self._send(producer, "你好, mq-raft", tag="greeting", keys="order-1")
        self._send(producer, "again", tag="greeting", keys="order-2")
        self._receive_all(2)
        for _ in range(2):
            if not consumed.acquire(timeout=TOUR_SECONDS_MAX):
                raise TimeoutError("Not consumed in time")
        producer.shutdown()
        consumer.shutdown()

    def _receive_all(self, count):
        end_at = time.monotonic() + TOUR_SECONDS_MAX
        wanted = {self._topic: GREETINGS}
        consumer = SimpleConsumer(self._configuration, f"{self._topic}-simple", wanted, 5, **self._tls)
        consumer.startup()
        acknowledged = set()
        while len(acknowledged) < count:
            if time.monotonic() > end_at:
                raise TimeoutError("Not received in time")
            for message in consumer.receive(16, 30) or []:
                say_received("simple", message)
                consumer.ack(message)
                acknowledged.add(message.message_id)
        consumer.shutdown()

    def load(self):
        """Sends in lanes until told to stop, and consumes until the input ends."""
        consumer = self._start_push_consumer(lambda message: True)
        producer = self._start_producer()
        numbers = itertools.count()

        def run(lane, stopped):
            while not stopped.is_set():
                body = f"{self._topic} {next(numbers)}"
                try:
                    self._send(producer, body, tag="load")
                except Exception as error:  # Every kind of failure is counted by the reader.
                    say("failed", body, repr(error))
                    time.sleep(RETRY_PAUSE_SECONDS)

        self._run_lanes(run, producer, consumer)

    def order(self):
        """Each lane is a message group, and sends its next number when the last one is acknowledged."""
        consumer = self._start_push_consumer(lambda message: message.delivery_attempt > 1 or not message.body.endswith(b"17"))
        producer = self._start_producer()

        def run(lane, stopped):
            number, has_failed = 0, False
            while has_failed or not stopped.is_set():
                body = f"lane-{lane} {number}"
                message = self._message(body, tag="order")
                message.message_group = f"lane-{lane}"
                try:
                    say("sent", producer.send(message).message_id, body)
                    number, has_failed = number + 1, False
                except Exception as error:  # Every kind of failure is counted by the reader.
                    say("failed", body, repr(error))
                    has_failed = True
                    time.sleep(RETRY_PAUSE_SECONDS)

        self._run_lanes(run, producer, consumer)

    def _run_lanes(self, run, producer, consumer):
        stopped = threading.Event()
        lanes = [threading.Thread(target=run, args=(lane, stopped)) for lane in range(LANES)]
        for lane in lanes:
            lane.start()
        sys.stdin.readline()
        stopped.set()
        for lane in lanes:
            lane.join()
        say("stopped")
        sys.stdin.readline()
        producer.shutdown()
        consumer.shutdown()

    def transactions(self):
        producer = self._start_producer(TagChecker())
        say("ready")
        transactions = {}
        for line in sys.stdin:
            command, *details, body = line.split()
            try:
                if command == "half":
                    transactions[body] = producer.begin_transaction()
                    producer.send(self._message(body, tag=details[0]), transactions[body])
                elif command == "commit":
                    transactions[body].commit()
                else:
                    transactions[body].rollback()
                say("done", command, body)
            except Exception as error:  # Every kind of failure is counted by the reader.
                say("failed", f"{command} {body}", repr(error))
        producer.shutdown()

    def later(self):
        """Takes back each fifth message of those for later, and consumes until the input ends."""
        producer = self._start_producer()
        first_at = int(time.time() * 1000) + AHEAD_MS
        for i in range(LATER_COUNT):
            message = Message()
            message.topic = self._topic
            message.body = f"later {i}".encode()
            message.delivery_timestamp = first_at + i * PERIOD_MS
            receipt = producer.send(message)
            if i % 5 == 0:
                producer.recall_message(self._topic, receipt.recall_handle)
                say("recalled", receipt.message_id)
            else:
                say("sent", receipt.message_id, f"later {i}")
        say("stopped")
        consumer = self._start_push_consumer(lambda message: True)
        sys.stdin.readline()
        producer.shutdown()
        consumer.shutdown()

    def kinds(self):
        """Priorities in the topic, then lite topics in a second one."""
        producer = self._start_producer()
        for priority in (1, 9, 5, None):
            message = self._message("none" if priority is None else f"level {priority}", "greeting", "order")
            if priority is not None:
                message.priority = priority
            producer.send(message)
        self._receive_all(4)
        lite = f"{self._topic}-lite"
        consumer = LitePushConsumer(self._configuration, "servers", lite, Listener(lambda message: True))
        consumer.startup()
        consumer.subscribe_lite("session-7")
        for body in ("session-7 hello", "session-8 psst", "session-7 bye"):
            message = self._message(body, "chat")
            message.topic, message.lite_topic = lite, body.split()[0]
            producer.send(message)
        say("stopped")
        sys.stdin.read()
        producer.shutdown()
        consumer.shutdown()

    def _start_producer(self, checker=None):
        producer = Producer(self._configuration, (self._topic,), checker, **self._tls)
        producer.startup()
        return producer

    def _start_push_consumer(self, consume):
        consumer = PushConsumer(self._configuration, f"{self._topic}-push", Listener(consume), self._everything(), **self._tls)
        consumer.startup()
        return consumer

    def _everything(self):
        return {self._topic: FilterExpression()}

    def _send(self, producer, body, tag, keys=None):
        say("sent", producer.send(self._message(body, tag, keys)).message_id, body)

    def _message(self, body, tag, keys=None):
        message = Message()
        message.topic = self._topic
        message.tag = tag
        message.body = body.encode()
        if keys is not None:
            message.keys = keys
        return message


mode, endpoints, tls, topic = sys.argv[1:]
client = Client(endpoints, tls, topic)
getattr(client, mode)()
say("closed")
