# Demanding but legitimate clients (tests/demanding).

.PHONY: acceptance-test progress-test full-caches-test crowds-test
## acceptance-test: Takes a million keys and 50,000 BullMQ jobs through a script kill and a crash.
acceptance-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore
	$(PYTHON_TEST) tests/demanding/acceptance.py $(ARGS)

## progress-test: Runs BullMQ on distant nodes with slow disks, through a long script and a crash.
progress-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore $(BUILD)/tests/slow_reads.so
	$(PYTHON_TEST) tests/demanding/progress.py $(ARGS)

## full-caches-test: Runs the demanding clients and the backlog tests in cgroups of 512 MB, with
##   full caches and during snapshots. It needs root. ARGS=--short runs a part.
full-caches-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore
	$(PYTHON_TEST) tests/demanding/full_caches.py $(ARGS)

## crowds-test: Crosses operations, sizes and crowds of clients on a node of 512 MB. CELLS selects
##   cells by a regular expression.
crowds-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore
	CELLS='$(or $(CELLS),.)' $(PYTHON_TEST) tests/features/crowds_test.py

.PHONY: storage-crossing-test
## storage-crossing-test: Crosses foreign files with all that removes files, and outages of the
##   storage with what happens during them, and layouts with a fault at a step of each procedure.
storage-crossing-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore preloads
	CELLS=all $(PYTHON_TEST) tests/features/foreign_files_crossing_test.py
	CELLS=all WORKERS=16 $(PYTHON_TEST) tests/features/outage_crossing_test.py
	CELLS=all STEPS=$(or $(STEPS),5) WORKERS=8 $(PYTHON_TEST) tests/features/step_crossing_test.py

.PHONY: port-crossing-test
## port-crossing-test: Crosses every port and HTTP route with the guards and the states of a node.
port-crossing-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore
	CELLS='$(or $(CELLS),all)' $(PYTHON_TEST) tests/features/port_guards_crossing_test.py

.PHONY: strangers-crossing-test
## strangers-crossing-test: Crosses the same for callers without credentials, and the peer port too.
strangers-crossing-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore
	CELLS='$(or $(CELLS),all)' $(PYTHON_TEST) tests/features/strangers_crossing_test.py

.PHONY: search-model-test
## search-model-test: Compares FT.SEARCH and FT.AGGREGATE with a model, in 100,000 or QUERIES queries.
search-model-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore
	QUERIES='$(or $(QUERIES),100000)' $(PYTHON_TEST) tests/features/search_model_test.py

.PHONY: shortcuts-test
## shortcuts-test: Compares the work of a node with and without each shortcut, on good and bad loads.
shortcuts-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore preloads
	CELLS='$(or $(CELLS),all)' $(PYTHON_TEST) tests/features/shortcuts_test.py

.PHONY: damage-crossing-test
## damage-crossing-test: Crosses the files of a data directory with damages, roles and next events.
##   CELLS selects cells by a regular expression.
damage-crossing-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore preloads
	CELLS='$(or $(CELLS),.)' WORKERS=8 $(PYTHON_TEST) tests/features/damage_crossing_test.py
