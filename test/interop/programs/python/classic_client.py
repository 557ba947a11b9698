"""RocketMQ's C++ client through its Python binding. Arguments and output: see foreign-client.ts."""
import itertools
import sys
import threading
import time

from rocketmq.client import Message, Producer, PushConsumer
from rocketmq.exceptions import RocketMQException

LANES = 4
RETRY_PAUSE_S = 0.2
CONSUME_LATER = 1

mode, name_servers, _, topic = sys.argv[1:]
output = threading.Lock()
delivered = threading.Semaphore(0)


def say(*fields):
    with output:
        sys.stdout.buffer.write(("\t".join(map(str, fields)) + "\n").encode())
        sys.stdout.buffer.flush()


def send(body, tag, key):
    message = Message(topic)
    message.set_body(body)
    message.set_tags(tag)
    message.set_keys(key)
    return producer.send_sync(message).msg_id, body


class Consumer(PushConsumer):
    """The binding lets a listener's exception escape into C, where the result is then undefined."""

    def _register_callback(self, callback):
        def with_result(*args):
            try:
                return callback(*args)
            except InterruptedError:
                return CONSUME_LATER

        super()._register_callback(with_result)


def listener(message):
    tag, keys, body = (each.decode() for each in (message.tags, message.keys, message.body))
    say("received", "push", message.id, message.reconsume_times + 1, tag, keys, body)
    delivered.release()
    if body == "again" and message.reconsume_times == 0:
        raise InterruptedError


def send_until(stopped, numbers):
    while not stopped.is_set():
        body = f"{topic} {next(numbers)}"
        try:
            say("sent", *send(body, "load", "load"))
        except RocketMQException as error:
            say("failed", body, repr(error))
            time.sleep(RETRY_PAUSE_S)


def load():
    stopped, numbers = threading.Event(), itertools.count()
    lanes = [threading.Thread(target=send_until, args=(stopped, numbers)) for _ in range(LANES)]
    for lane in lanes:
        lane.start()
    sys.stdin.readline()
    stopped.set()
    for lane in lanes:
        lane.join()
    say("stopped")


producer = Producer(f"{topic}-producer")
producer.set_namesrv_addr(name_servers)
producer.start()
say("sent", *send("你好, mq-raft", "greeting", "order-1"))
consumer = Consumer(f"{topic}-push")
consumer.set_namesrv_addr(name_servers)
consumer.subscribe(topic, listener, "greeting || load")
consumer.start()
if mode == "tour":
    # This client retries all messages of a pull if one fails, so the failing one travels alone.
    delivered.acquire()
    receipt = send("again", "greeting", "order-2")
    delivered.acquire()
    say("sent", *receipt)
else:
    load()
sys.stdin.read()
consumer.shutdown()
producer.shutdown()
say("closed")
