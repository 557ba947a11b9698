"""Receives COUNT messages with the official Python client, and acknowledges them once the file `killed` exists.

    late_acks.py ENDPOINT SECRET COUNT
"""

import os
import sys
import time

from rocketmq import ClientConfiguration, Credentials, FilterExpression, SimpleConsumer

INVISIBLE_SECONDS = 600
ATTEMPT_COUNT_MAX = 10
PAUSE_SECONDS = 0.5

endpoint, secret, count = sys.argv[1:]
configuration = ClientConfiguration(endpoint, Credentials("shop", secret))
consumer = SimpleConsumer(configuration, "billing", {"orders": FilterExpression()}, 1, tls_enable=True)
consumer.startup()
messages = []
while len(messages) < int(count):
    messages += consumer.receive(32, INVISIBLE_SECONDS) or []
print("received", flush=True)
while not os.path.exists("killed"):
    time.sleep(PAUSE_SECONDS)
for message in messages:
    for attempt in range(1, ATTEMPT_COUNT_MAX + 1):
        try:
            consumer.ack(message)
            break
        except Exception as error:  # The client repeats no acknowledgement, and an election may be under way.
            print("attempt", attempt, repr(error)[:200], flush=True)
            if attempt == ATTEMPT_COUNT_MAX:
                raise
            time.sleep(PAUSE_SECONDS)
consumer.shutdown()
