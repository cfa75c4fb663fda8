/*
 * A connection pipelines writes to a slot that is frozen and thawed (Freeze, then Abort).
 *
 * Apply holds a write to a frozen slot and fences the write's lane. It then holds every write of
 * that lane until the lane logs Resume. Without the fence, an Abort between two writes in flight
 * would let the second run before the first. Each FAULT_* macro breaks one rule.
 */

#ifndef WRITES
#define WRITES 4
#endif
#ifndef FREEZES
#define FREEZES 2
#endif
#define RESUME 0 /* Other entries are the numbers of writes, from 1. */

chan entries = [WRITES + 1] of { byte };   /* Proposed by the lane and not yet applied. */
chan answers = [WRITES] of { byte, bool }; /* A write, and whether it was held. */
chan held = [WRITES] of { byte };          /* Waiting in the lane, sorted by `!!`. */

bool frozen, fenced; /* Replicated state. */
bool must_resume;    /* The lane has learned that it is fenced. */
byte received, in_flight, executed;
bool in_order = true;

#ifdef FAULT_RESUME_EARLY
#define Drained true
#else
#define Drained (in_flight == 0)
#endif

#ifdef FAULT_OVERTAKE_HELD
#define MayPropose (!must_resume)
#else
#define MayPropose (!must_resume && len(held) == 0)
#endif

active proctype Lane() {
  byte write;
  bool was_held;
  do
  :: atomic { received < WRITES ->
       received++;
       if
       :: MayPropose -> entries!received; in_flight++
       :: else -> held!!received
       fi }
  :: atomic { answers?write, was_held ->
       in_flight--;
       if
       :: was_held -> held!!write; must_resume = true
       :: else
       fi;
       write = 0; was_held = false }
  /* Resume does not wait for the slot, because the lane's other slots must be served. */
  :: atomic { must_resume && Drained ->
#ifndef FAULT_NO_RESUME
       entries!RESUME;
#endif
       must_resume = false }
  /* The slot may be frozen again before these writes are applied. */
  :: atomic { !must_resume && len(held) > 0 && Drained && !frozen ->
       do
       :: len(held) > 0 -> held?write; entries!write; in_flight++
       :: else -> break
       od;
       write = 0 }
  od
}

active proctype Apply() {
  byte entry;
  do
  :: atomic { entries?entry ->
       if
       :: entry == RESUME -> fenced = false
       :: entry != RESUME && (frozen || fenced) ->
#ifndef FAULT_NO_LANE_FENCE
          fenced = true;
#endif
          answers!entry, true
       :: else ->
          executed++;
          in_order = in_order && entry == executed;
          answers!entry, false
       fi;
       entry = 0 }
  od
}

active proctype Mover() {
  byte freezes;
  do
  :: atomic { freezes < FREEZES -> freezes++; frozen = true };
     frozen = false
  :: break
  od
}

ltl safety { [] in_order }
ltl liveness { <> (executed == WRITES) }
