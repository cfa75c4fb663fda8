# Lua's library with our hooks. mk/libraries.mk decides whether it is compiled from its source.
#
# src/script/lua_numbers.h makes it compute as Debian's library for x86-64 does. The one for arm64
# would make replicas diverge: it fuses the multiplication in `%`, saturates casts and yields other NaNs.

LUA_ARCHIVE := $(BUILD)/liblua.a
LDLIBS := $(LUA_ARCHIVE) $(LDLIBS)
PLAIN_LUA := $(if $(COMPILES_LUA),$(BUILD)/lua/plain.a,$(shell $(CXX) -print-file-name=liblua5.1-c++.a 2>/dev/null))
tool_of_compiler = $(shell $(CXX) -print-prog-name=$(1))
NM ?= $(call tool_of_compiler,nm)
OBJCOPY ?= $(call tool_of_compiler,objcopy)

$(LUA_ARCHIVE): $(PLAIN_LUA) tools/hook_lua.sh $(wildcard src/script/lua_work.cc) | $(BUILD)/packages.ok
	@AR='$(AR)' NM='$(NM)' OBJCOPY='$(OBJCOPY)' SYMBOL_PREFIX=$(SYMBOL_PREFIX) tools/hook_lua.sh $< $@
$(BUILD)/libscript.a: $(LUA_ARCHIVE)

ifneq ($(COMPILES_LUA),)
# $(BUILD) is searched for headers, so the server finds <lua5.1/lua.hpp> here.
LUA_FILES := $(BUILD)/lua5.1

LUA_MODULES := api auxlib baselib code debug do dump func gc lex mathlib mem object opcodes parser \
	state string strlib table tablib tm undump vm zio

$(LUA_FILES)/lua.h: tools/lua_source.sh | $(BUILD)/packages.ok
	@tools/lua_source.sh $(@D) "$(patsubst ~/%,$(HOME)/%,$(LUA_SOURCE))"
# Whatever compiles a source of the server waits for the protobuf headers, and so for Lua's.
$(PROTO_HEADERS): | $(LUA_FILES)/lua.h

$(LUA_MODULES:%=$(BUILD)/lua/l%.o): $(BUILD)/lua/%.o: $(LUA_FILES)/lua.h
	@mkdir -p $(@D)
	$(call progress,lua/$*.c)
	@$(CCACHE) $(CXX) $(CPPFLAGS) -std=c++20 -O2 -w -ffp-contract=off -fsigned-char \
	  -DLUA_USER_H='"script/lua_numbers.h"' -MMD -MP -c -o $@ -x c++ $(LUA_FILES)/$*.c

$(PLAIN_LUA): $(LUA_MODULES:%=$(BUILD)/lua/l%.o)
	@rm -f $@ && $(AR) rcs $@ $^
endif
