# Running one node or three on this machine.

.PHONY: run cluster shards stop-cluster
run: deps
	+@$(AGAIN) all
	exec $(if $(filter release,$(CONFIG)),.,$(BUILD))/metaStore $(ARGS)

cluster: deps
	+@$(AGAIN) all CONFIG=release
	@tools/local_cluster.sh start
## shards: Starts three shards of one node on this machine.
shards: deps
	+@$(AGAIN) all CONFIG=release
	@tools/local_cluster.sh shards
## stop-cluster: Stops the nodes of `make cluster` or `make shards`.
stop-cluster:
	@tools/local_cluster.sh stop
