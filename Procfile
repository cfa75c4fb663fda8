# Three nodes on this machine, for `make cluster` or a process manager such as goreman or foreman.
store1: ./metaStore --id 1 --cluster http://127.0.0.1:12379,http://127.0.0.1:22379,http://127.0.0.1:32379 --port 12380 --data-dir data/cluster/1
store2: ./metaStore --id 2 --cluster http://127.0.0.1:12379,http://127.0.0.1:22379,http://127.0.0.1:32379 --port 22380 --data-dir data/cluster/2
store3: ./metaStore --id 3 --cluster http://127.0.0.1:12379,http://127.0.0.1:22379,http://127.0.0.1:32379 --port 32380 --data-dir data/cluster/3
