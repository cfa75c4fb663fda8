# The compiler and its options for each configuration.

include mk/libraries.mk

# Flags from the environment or the command line are added to the project's own. They are kept
# under other names, so that a recursive make receives only what the user gave.
define take_user_flags
export USER_$(1) := $$(or $$($(1)),$$(USER_$(1)))
override undefine $(1)
endef
$(foreach name,CPPFLAGS CXXFLAGS LDFLAGS LDLIBS,$(eval $(call take_user_flags,$(name))))

# A new compiler's warnings must not stop someone who only builds or installs the server. For all
# other goals they are errors. WERROR=0 or WERROR=1 overrides this.
USER_GOALS := all metaStore deps run cluster install deb dist clean
export WERROR ?= $(if $(filter-out $(USER_GOALS),$(MAKECMDGOALS)),1,0)

CXXFLAGS_release := -O2 -g1 -fno-plt
# The checks of pointers for null and alignment take a fifth of the build. The fuzzers' build has them, and
# what is read or written at null ends the process anyway.
CXXFLAGS_asan := -O1 -g1 -fsanitize=address,undefined -fno-sanitize=null,alignment -fno-sanitize-recover=all \
	-fno-omit-frame-pointer
CXXFLAGS_tsan := -O1 -g1 -fsanitize=thread
# With sanitizers, g++ reports std::optional values as uninitialized that are not.
CXXFLAGS_asan += -Wno-maybe-uninitialized
CXXFLAGS_tsan += -Wno-maybe-uninitialized
# Without optimization, g++ does not see that a failed CHECK never returns.
CXXFLAGS_tsan0 := -O0 -g1 -fsanitize=thread -Wno-return-type
CXXFLAGS_debug := -O0 -g -Wno-return-type
# libFuzzer is clang's.
CXXFLAGS_fuzz := -O1 -g1 -fsanitize=address,undefined,fuzzer-no-link -fno-sanitize-recover=all -fno-omit-frame-pointer \
	-D_GLIBCXX_ASSERTIONS
ifeq ($(CONFIG),fuzz)
CXX := clang++-14
endif
# Test binaries are linked with mold where it is installed. So is the server, but only for debugging.
TEST_LDFLAGS := $(if $(shell command -v mold 2>/dev/null),-fuse-ld=mold)

CPPFLAGS := -Isrc -I. -I$(BUILD) $(LIBRARY_CPPFLAGS) $(USER_CPPFLAGS)
CXXFLAGS := -std=c++20 -Wall -Wextra $(if $(filter 1,$(WERROR)),-Werror) -pthread
# No multiplication and addition in one step: replicas compute the same numbers however each is built.
CXXFLAGS += -ffp-contract=off $(CXXFLAGS_$(CONFIG)) $(USER_CXXFLAGS)
# For the same reason, char is signed on every processor, as it is on x86-64.
CXXFLAGS += $(if $(filter x86_64-%,$(shell $(CXX) -dumpmachine 2>/dev/null)),,-fsigned-char)
LDFLAGS := -pthread $(filter -fsanitize=address% -fsanitize=thread,$(CXXFLAGS_$(CONFIG))) $(USER_LDFLAGS)
# Lua's `^` calls pow, whose last bits depend on the processor: src/base/algorithms/elementary.h has another.
LDFLAGS += -Wl,--wrap=pow -Wl,-u,__wrap_pow
# See src/base/algorithms/xxh3_dispatch.cc.
LDFLAGS += -Wl,--wrap=XXH3_64bits -Wl,--wrap=XXH3_64bits_withSeed -Wl,-u,__wrap_XXH3_64bits
# These count what they do for a script: src/script/lua_work.h.
LUA_WORK := strcoll _Z10luaO_str2dPKcPd _Z12luaS_newlstrP9lua_StatePKcm \
	_Z8luaH_getP5TablePK10lua_TValue _Z11luaH_getnumP5Tablei _Z11luaH_getstrP5TableP7TString \
	_Z8luaH_setP9lua_StateP5TablePK10lua_TValue _Z11luaH_setnumP9lua_StateP5Tablei \
	_Z11luaH_setstrP9lua_StateP5TableP7TString _Z9luaH_nextP9lua_StateP5TableP10lua_TValue \
	_Z12luaD_precallP9lua_StateP10lua_TValuei _Z10luaD_throwP9lua_Statei \
	_Z9luaD_callP9lua_StateP10lua_TValuei _Z9luaH_getnP5Table _Z14luaE_newthreadP9lua_State \
	lua_checkstack _Z14luaF_findupvalP9lua_StateP10lua_TValue _Z11luaK_concatP9FuncStatePii \
	_Z10luaK_infixP9FuncState6BinOprP7expdesc
LDFLAGS += $(LUA_WORK:%=-Wl,--wrap=%) -Wl,-u,__wrap_strcoll
LDLIBS := $(LIBRARY_LDLIBS) $(USER_LDLIBS)
