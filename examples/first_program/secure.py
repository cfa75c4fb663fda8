"""Connects to the cluster of docs/operating/first-day.md, from the folder that has `cluster`."""

import redis

# begin connect
with open("cluster/password") as file:
    password = file.read().strip()
options = dict(password=password, ssl=True, ssl_ca_certs="cluster/ca.crt", socket_timeout=3)
nodes = [(host, 6379) for host in ("host1", "host2", "host3")]
sentinel = redis.Sentinel(nodes, sentinel_kwargs=options, decode_responses=True, **options)
client = sentinel.master_for("mymaster")
# end connect

client.set("greeting", "hello")
print(client.get("greeting"))
