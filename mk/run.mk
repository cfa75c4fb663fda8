# Running one node or three on this machine.

.PHONY: run cluster stop-cluster
run: deps
	+@$(AGAIN) all
	exec ./metaStore $(ARGS)

PEERS := http://127.0.0.1:12379,http://127.0.0.1:22379,http://127.0.0.1:32379
cluster: deps
	+@$(AGAIN) all
	@mkdir -p data
	@for id in 1 2 3; do \
	  if [ -f data/$$id.pid ] && kill -0 $$(cat data/$$id.pid) 2>/dev/null; then \
	    echo "node $$id runs already"; continue; fi; \
	  nohup ./metaStore --id $$id --cluster $(PEERS) --port $${id}2380 --log-file data/$$id.log \
	    >data/$$id.out 2>&1 & echo $$! > data/$$id.pid; \
	  echo "node $$id: redis 127.0.0.1:$$((6378 + id)), http 127.0.0.1:$${id}2380, log data/$$id.log"; \
	done
stop-cluster:
	@for id in 1 2 3; do \
	  if [ -f data/$$id.pid ]; then kill $$(cat data/$$id.pid) 2>/dev/null; rm -f data/$$id.pid; fi; done
