"""Clients of redis-py. See roles_test.go for the arguments and the output."""
import sys
import time

import redis

own, shared = (
    redis.Sentinel([(a.split(":")[0], int(a.split(":")[1])) for a in addresses.split(",")],
                   socket_timeout=1)
    for addresses in sys.argv[1:])
clients = [
    ("redis-py", own.master_for("mymaster"), "INCR"),
    ("redis-py-shared", shared.master_for("mymaster"), "INCR"),
    ("redis-py-replica", own.slave_for("mymaster"), "GET"),
]
while True:
    for name, client, command in clients:
        try:
            client.execute_command(command, "redis-py")
            print(name, client.info("replication")["paxoskv_node"], flush=True)
        except redis.RedisError as e:
            print(name, "error", e, flush=True)
    time.sleep(0.1)
