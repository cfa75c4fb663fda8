# $(call progress,WHAT) prints a line such as "[37/151] src/commands" at the start of a recipe.
#
# The total comes from a dry run, which is made when the first such recipe starts. A dry run still
# executes the lines that begin with +, so its shell only parses them.

ifdef COUNTING
.SHELLFLAGS := -n -c
progress = @: counted
else
count_steps = $(if $(findstring n,$(firstword -$(MAKEFLAGS))),0,$(shell MAKEFLAGS= $(MAKE) --dry-run \
  --keep-going COUNTING=1 CCACHE= $(foreach name,$(COUNTED_WITH),'$(name)=$($(name))') $(MAKECMDGOALS) \
  2>/dev/null | grep -cx ': counted'))
# The variables that decide what is built.
COUNTED_WITH := CONFIG SYSTEM HOMEBREW BUILD UNITY CXX PREBUILT PGO PGO_BUILD PGO_FOLDERS FUZZERS NEW_FILES
STEP_COUNT = $(eval STEP_COUNT := $(count_steps))$(STEP_COUNT)
STEPS_BEGUN :=
progress = @echo "[$(eval STEPS_BEGUN += x)$(words $(STEPS_BEGUN))/$(STEP_COUNT)] $(1)$(if \
  $(filter-out release,$(CONFIG)), ($(CONFIG)))"
endif

# What a progress line calls the files $(1): a single file, or the folder of the first.
name_of_files = $(if $(word 2,$(1)),$(patsubst %/,%,$(dir $(firstword $(1)))),$(1))
