# Installation and packages.

.PHONY: install
PREFIX ?= /usr/local
install: all
	install -D -m 755 metaStore $(DESTDIR)$(PREFIX)/bin/metaStore
