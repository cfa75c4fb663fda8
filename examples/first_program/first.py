"""The Python code of docs/using/first-program.md. It needs the nodes of `make cluster`."""

# begin connect
import time
import uuid

import redis

client = redis.Redis("127.0.0.1", 6379, decode_responses=True)
client.set("greeting", "hello")
print(client.get("greeting"))
# end connect

# begin failover
nodes = [("127.0.0.1", port) for port in (6379, 6380, 6381)]
client = redis.Sentinel(nodes, socket_timeout=3, decode_responses=True).master_for("mymaster")
# end failover

# begin queue
client.rpush("jobs", "invoice:7")  # the producer

mine = "jobs:worker-1"  # a worker repeats the rest in a loop
job = client.lindex(mine, 0) or client.blmove("jobs", mine, timeout=1)
if job:
    print("working on", job)
    client.lrem(mine, 1, job)
# end queue

# begin lock
owner = uuid.uuid4().hex
token = client.execute_command("LOCK", "ACQUIRE", "billing", owner, 30000, "WAIT", 2000)
if token:
    try:
        client.execute_command("IFLOCK", "billing", token, "SET", "invoice:7", "paid")
    finally:
        client.execute_command("LOCK", "RELEASE", "billing", owner)
# end lock


# begin retry
def once(*command: object) -> object:
    request_id = uuid.uuid4().hex  # the same for all attempts
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        try:
            return client.execute_command("ONCE", request_id, *command)
        except (redis.ConnectionError, redis.TimeoutError, redis.exceptions.ClusterDownError):
            pass
        except redis.ResponseError as error:
            if not str(error).startswith(("CLUSTERDOWN", "UNKNOWNOUTCOME", "ONCEFULL")):
                raise
        time.sleep(0.1)
    raise TimeoutError("the command may or may not have run")


print(once("INCRBY", "balance", 20))
# end retry
