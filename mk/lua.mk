# Lua on processors other than x86-64. The packaged arm64 library would make replicas diverge: it
# fuses the multiplication in `%`, saturates casts and yields other NaNs. So the distribution's
# source is compiled, unmodified, with src/script/lua_numbers.h.

ifeq ($(filter x86_64%,$(shell $(CXX) -dumpmachine 2>/dev/null || uname -m)),)
LUA_SOURCE ?= build/lua-source
LUA_ARCHIVE := $(BUILD)/liblua.a
LDLIBS := $(patsubst -l:liblua5.1-c++.a,$(LUA_ARCHIVE),$(LDLIBS))
BUILD_PACKAGES += dpkg-dev

LUA_MODULES := api auxlib baselib code debug do dump func gc lex mathlib mem object opcodes parser \
	state string strlib table tablib tm undump vm zio

$(LUA_SOURCE)/src/lua.h:
	tools/lua_source.sh $(LUA_SOURCE)

$(BUILD)/lua/%.o: $(LUA_SOURCE)/src/lua.h | $(BUILD)/packages.ok
	@mkdir -p $(@D)
	$(call progress,lua/$*.c)
	@$(CCACHE) $(CXX) $(CPPFLAGS) -std=c++20 -O2 -w -ffp-contract=off -fsigned-char \
	  -DLUA_USER_H='"script/lua_numbers.h"' -MMD -MP -c -o $@ -x c++ $(<D)/$*.c

$(LUA_ARCHIVE): $(LUA_MODULES:%=$(BUILD)/lua/l%.o)
	@rm -f $@ && ar rcs $@ $^
$(BUILD)/libscript.a: $(LUA_ARCHIVE)
endif
