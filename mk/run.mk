# Running one node or three on this machine.

.PHONY: run cluster shards stop-cluster
run: deps
	+@$(AGAIN) all
	exec ./metaStore $(ARGS)

cluster: deps
	+@$(AGAIN) all
	@tools/local_cluster.sh start
shards: deps
	+@$(AGAIN) all
	@tools/local_cluster.sh shards
stop-cluster:
	@tools/local_cluster.sh stop
