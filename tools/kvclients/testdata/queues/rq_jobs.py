"""Runs jobs with RQ at the address in its argument: see queues_test.go."""
import os
import sys
import threading
import time
import traceback

from redis import Redis, RedisError
from rq import Queue, SimpleWorker

host, port = sys.argv[1].split(":")
back = threading.Event()


def double(n):
    # RQ has a job nowhere while it takes it from its queue. So the replica is killed during one.
    if n == 10:
        print("busy", flush=True)
        sys.stdin.read()
        back.set()
    return n * 2


def produce():
    queue, accepted, afterwards = Queue(connection=Redis(host, int(port))), [], 0
    while afterwards < 20:
        n = len(accepted)
        if n == 200:
            back.wait()
        try:
            accepted.append(queue.enqueue("__main__.double", n, job_timeout=3600, result_ttl=3600))
            afterwards += back.is_set()
        except RedisError as error:
            print(error, file=sys.stderr)
        time.sleep(0.01)
    for job in accepted:
        while job.get_status() in ("queued", "started"):
            time.sleep(0.02)
        result = job.latest_result()  # from a stream
        assert job.is_finished and result.return_value == job.args[0] * 2, (job, result)
    print("done", len(accepted), flush=True)


def produce_and_end():
    try:
        produce()
        os._exit(0)
    except Exception:
        traceback.print_exc()
        os._exit(1)


threading.Thread(target=produce_and_end, daemon=True).start()
SimpleWorker(["default"], connection=Redis(host, int(port))).work(logging_level="WARNING")
sys.exit("the worker has ended")
