/*
 * One slot moves between two shards, away and back, while clients use it. run.py checks this.
 *
 * A shard's log is an atomic, durable state machine: each Log* inline is one applied entry.
 * The network has no queues. A request that was sent once may arrive at any later time, any
 * number of times or never, which covers loss, repetition, reordering and delay. A mover's own
 * call is the copy whose reply arrives; the mover acts on that reply arbitrarily late.
 *
 * Each FAULT_* macro breaks one rule.
 */

#ifndef MOVES
#define MOVES 2 /* Attempts, aborted ones included. Their IDs are 1 to MOVES. */
#endif
#ifndef WRITES
#define WRITES 2
#endif
#ifndef FAILURES
#define FAILURES 1 /* Crashes, leader changes and timeouts. Message faults are unlimited. */
#endif

mtype = { Elsewhere, Owned, Copying, Frozen, Importing, Prepared, Dropping };
mtype = { Undecided, Released, Aborted };
mtype = { Stopped, Offering, Freezing, Preparing, Releasing, Aborting, Reading, Announcing,
          Forgetting };

typedef Shard {
  mtype slot = Elsewhere;
  short value;    /* The writes that this copy contains, in order, as digits. */
  byte epoch;     /* The map's entry for the slot: its epoch, and the shard that it names. */
  bit names;
  byte outgoing;  /* The ID in the record of the outgoing move, or 0. */
  mtype decision; /* The state of that record. */
  byte parked;    /* The ID of a released move that waits for a silent target, or 0. */
  byte released;  /* The ID of the last move that this shard has released. */
  byte incoming;  /* The ID of the incoming move, or 0. */
  byte applied;   /* How many of its steps were applied. */
  byte fence      /* The highest ID seen from the other shard. */
};

/* The requests of a move that are in the network. Accept and steps are sent once they exist. */
typedef Requests {
  bit from;
  byte steps;
  short step[WRITES + 1]; /* The snapshot, then the spooled writes. */
  byte prepare;           /* The number of steps that Prepare names, or 0. */
  byte release;           /* The epoch that Decide(released) carries, or 0. */
  bool abort
};

/* A mover is volatile. Each move has the one that began it, and that of a later leader. */
typedef Mover {
  mtype phase = Stopped;
  mtype decision
};

Shard shard[2];
Requests sent[MOVES + 1];
Mover mover[2 * MOVES];
byte begun, writes, failures;
bool detached;  /* A shard has concluded that it was rolled back, which none is here. */
short history; /* All acknowledged writes: what a read must return. */

#define First(id) mover[2 * (id) - 2]
#define Successor(id) mover[2 * (id) - 1]
#define Source(id) shard[sent[id].from]
#define Target(id) shard[1 - sent[id].from]
#define IsOpen(id) (Source(id).outgoing == id && Source(id).decision == Undecided)
#define MayBegin(s) (shard[s].slot == Owned && shard[s].outgoing == 0)
/* The source keeps its copy until the target has acknowledged the release. */
#define MayDrop(s) (shard[s].slot == Dropping && shard[s].outgoing == 0 && shard[s].parked == 0)
#define Append(value, write) value = (value * (WRITES + 1) + write) % 10000
#define Owns(s) (shard[s].slot == Owned || shard[s].slot == Copying || shard[s].slot == Frozen)

#ifdef FAULT_WRITE_WHILE_FROZEN
#define Writable(s) Owns(s)
#else
#define Writable(s) (shard[s].slot == Owned || shard[s].slot == Copying)
#endif

#ifdef FAULT_READ_WHILE_PREPARED
#define Readable(s) (Owns(s) || shard[s].slot == Prepared)
#else
#define Readable(s) Owns(s)
#endif

#ifdef FAULT_NO_MOVE_ID
#define IsIncoming(id) (Target(id).incoming != 0)
#else
#define IsIncoming(id) (Target(id).incoming == id)
#endif

#ifdef FAULT_NO_MOVE_FENCE
#define AboveFence(id) true
#else
#define AboveFence(id) (id > Target(id).fence)
#endif

#ifdef FAULT_NO_STEP_NUMBERS
#define IsNextStep(id, k) (Target(id).applied < sent[id].steps)
#else
#define IsNextStep(id, k) (Target(id).applied == k)
#endif

#ifdef FAULT_PREPARE_WITHOUT_LAST_STEP
#define HasAllSteps(id) true
#else
#define HasAllSteps(id) (Target(id).applied == sent[id].prepare)
#endif

#ifdef FAULT_GIVE_UP_AFTER_PREPARE
#define MayGiveUp(s) (shard[s].slot == Importing || shard[s].slot == Prepared)
#else
#define MayGiveUp(s) (shard[s].slot == Importing)
#endif

#ifdef FAULT_ANSWER_IGNORES_OUTGOING
#define Remembers(s, id) (shard[s].parked == id)
#else
#ifdef FAULT_ANSWER_IGNORES_PARKED
#define Remembers(s, id) (shard[s].outgoing == id)
#else
#define Remembers(s, id) (shard[s].outgoing == id || shard[s].parked == id)
#endif
#endif

#ifdef FAULT_RELEASE_AFTER_ABORT
#define MayRelease(id) (Source(id).outgoing == id && Source(id).decision != Released)
#else
#define MayRelease(id) (IsOpen(id) && Source(id).slot == Frozen)
#endif

#ifdef FAULT_ABORT_AFTER_RELEASE
#define MayAbort(id) (Source(id).outgoing == id)
#else
#define MayAbort(id) IsOpen(id)
#endif

/* The source's log. */

inline LogBegin(s) {
  begun++;
  shard[s].slot = Copying;
  shard[s].outgoing = begun;
  shard[s].decision = Undecided;
  sent[begun].from = s;
  sent[begun].step[0] = shard[s].value;
  sent[begun].steps = 1;
  First(begun).phase = Offering
}

/* Only the node that began the move spools, and only while its mover runs. */
inline LogWrite(s, spools) {
  writes++;
  Append(history, writes);
  Append(shard[s].value, writes);
  if
  :: spools && shard[s].slot == Copying && First(begun).phase != Stopped ->
     sent[begun].step[sent[begun].steps] = writes;
     sent[begun].steps++
  :: else
  fi
}

inline LogRelease(id) {
  if
  :: MayRelease(id) ->
     Source(id).slot = Dropping;
     Source(id).decision = Released;
     Source(id).released = id;
     Source(id).epoch++;
     Source(id).names = 1 - sent[id].from
  :: else
  fi
}

inline LogAbort(id) {
  if
  :: MayAbort(id) -> Source(id).slot = Owned; Source(id).decision = Aborted
  :: else
  fi
}

inline LogForget(id) {
  if
  :: Source(id).outgoing == id && Source(id).decision != Undecided ->
     Source(id).outgoing = 0;
     Source(id).decision = 0
  :: Source(id).parked == id -> Source(id).parked = 0
  :: else
  fi
}

inline LogPark(id) {
  if
  :: Source(id).outgoing == id && Source(id).decision == Released ->
     Source(id).parked = id;
     Source(id).outgoing = 0;
     Source(id).decision = 0
  :: else
  fi
}

/* The target's log. */

inline MergeMap(s, new_epoch, owner) {
  if
  :: new_epoch > shard[s].epoch -> shard[s].epoch = new_epoch; shard[s].names = owner
  :: else
  fi
}

inline EndImport(target, state) {
  target.slot = state;
  target.incoming = 0;
  target.applied = 0
}

inline LogAccept(id) {
  if
  :: AboveFence(id) && Target(id).incoming == 0 && Target(id).slot == Elsewhere ->
     Target(id).slot = Importing;
     Target(id).incoming = id;
     Target(id).fence = id
  :: else
  fi
}

inline LogStep(id, k) {
  if
  :: IsIncoming(id) && Target(id).slot == Importing && IsNextStep(id, k) ->
     if
     :: k == 0 -> Target(id).value = sent[id].step[0]
     :: else -> Append(Target(id).value, sent[id].step[k])
     fi;
     Target(id).applied++
  :: else
  fi
}

inline LogPrepare(id) {
  if
  :: IsIncoming(id) && HasAllSteps(id) -> Target(id).slot = Prepared
  :: else
  fi
}

inline LogDecide(id, outcome) {
  if
  :: IsIncoming(id) && outcome == Released && Target(id).slot == Prepared ->
#ifndef FAULT_ACTIVATE_WITHOUT_EPOCH
     MergeMap(1 - sent[id].from, sent[id].release, 1 - sent[id].from);
#endif
     EndImport(Target(id), Owned)
  :: IsIncoming(id) && outcome == Aborted -> EndImport(Target(id), Dropping)
  :: !IsIncoming(id) && id > Target(id).fence -> Target(id).fence = id
  :: else
  fi
}

inline Stop(m) {
  m.phase = Stopped;
  m.decision = 0
}

#define me mover[_pid]
#define mine (_pid / 2 + 1)

/* Every entry that a mover proposes may be stale: another mover may have decided the move. */
active [2 * MOVES] proctype Move() {
  do
  :: d_step { me.phase == Offering ->
       LogAccept(mine);
       me.phase = (IsIncoming(mine) -> Freezing : Aborting) }
  :: d_step { me.phase == Freezing ->
       if
       :: IsOpen(mine) ->
          Source(mine).slot = Frozen;
          sent[mine].prepare = sent[mine].steps;
          me.phase = Preparing
       :: else -> me.phase = Reading
       fi }
  :: d_step { me.phase == Preparing ->
       /* Prepare does not wait for the steps. Its reply names the first one to send again. */
       LogPrepare(mine);
       if
       :: !IsIncoming(mine) -> me.phase = Aborting
       :: IsIncoming(mine) && Target(mine).slot == Prepared ->
#ifdef FAULT_DECISION_BEFORE_LOG
          sent[mine].release = Source(mine).epoch + 1;
#endif
          me.phase = Releasing
       :: else ->
          if
          :: Target(mine).applied < sent[mine].steps -> LogStep(mine, Target(mine).applied)
          :: else
          fi
       fi }
  :: d_step { me.phase == Releasing -> LogRelease(mine); me.phase = Reading }
  :: d_step { me.phase == Aborting -> LogAbort(mine); me.phase = Reading }
  :: d_step { me.phase == Reading ->
       /* A linearizable read of the record, not the mover's proposal, gives the decision. */
       if
       :: Source(mine).outgoing != mine -> Stop(me)
       :: IsOpen(mine) -> me.phase = Aborting
       :: else ->
          me.decision = Source(mine).decision;
          if
          :: me.decision == Aborted -> sent[mine].abort = true
          :: me.decision == Released && sent[mine].release == 0 ->
             sent[mine].release = Source(mine).epoch
          :: else
          fi;
#ifdef FAULT_FORGET_BEFORE_ACK
          LogForget(mine);
#endif
          me.phase = Announcing
       fi }
  :: d_step { me.phase == Announcing ->
       LogDecide(mine, me.decision);
       if
       :: !IsIncoming(mine) -> me.decision = 0; me.phase = Forgetting
       :: else
       fi }
  :: d_step { me.phase == Announcing ->
       /* The target is silent. */
       if
       :: me.decision == Released -> LogPark(mine)
       :: else -> LogForget(mine)
       fi;
       Stop(me) }
  :: d_step { me.phase == Forgetting -> LogForget(mine); Stop(me) }
  od
}

/* Each shard's leader repeats a parked release, and asks for the decision of its incoming move. */
active [2] proctype Settle() {
  bit s = _pid - 2 * MOVES;
  byte id, ended;
  do
#ifndef FAULT_PARKED_NOT_REPEATED
  :: d_step { shard[s].parked != 0 ->
       id = shard[s].parked;
       LogDecide(id, Released);
       if
       :: !IsIncoming(id) -> LogForget(id)
       :: else
       fi;
       id = 0 }
#endif
#ifndef FAULT_TARGET_NEVER_ASKS
  :: d_step { ended == 0 && shard[s].incoming != 0 && !Remembers(1 - s, shard[s].incoming) ->
       id = shard[s].incoming;
       if
       :: shard[1 - s].released >= id -> ended = id
       :: shard[1 - s].released < id && shard[s].slot == Prepared && shard[s].names == s ->
          LogDecide(id, Released)
       :: else -> sent[id].abort = true; LogDecide(id, Aborted)
       fi;
       id = 0 }
#endif
  /* A move that is still open here, although it was acknowledged, shows a rollback. */
  :: d_step { ended != 0 -> detached = detached || shard[s].incoming == ended; ended = 0 }
  od
}

/* A new leader's mover aborts the move that it finds, unless the move is already decided. */
inline Elect(id) {
  failures++;
  Stop(Successor(id));
  Successor(id).phase = (Source(id).outgoing == id -> Aborting : Stopped)
}

#define MayFail(id) (failures < FAILURES && Source(id).outgoing == id)
#define MayCrash(id) (MayFail(id) || (failures < FAILURES && First(id).phase != Stopped))

/* What can happen to a shard: orders, writes, giving up, deletion of leftovers, and gossip. */
#define SHARD_EVENTS(s) \
  :: d_step { begun < MOVES && MayBegin(s) -> LogBegin(s) } \
  :: d_step { writes < WRITES && Writable(s) -> LogWrite(s, true) } \
  :: d_step { MayGiveUp(s) -> EndImport(shard[s], Dropping) } \
  :: d_step { MayDrop(s) -> shard[s].slot = Elsewhere; shard[s].value = 0 } \
  :: d_step { shard[1 - s].epoch > shard[s].epoch -> \
       MergeMap(s, shard[1 - s].epoch, shard[1 - s].names) }

#define LATE_STEP(id, k) :: d_step { k < sent[id].steps -> LogStep(id, k) }

/*
 * What can happen to a move: a leader change that leaves the old mover running, a crash, a
 * timeout (which includes a Release refused for its time), and a request whose reply is lost.
 */
#define MOVE_EVENTS(id) \
  :: d_step { MayFail(id) -> Elect(id) } \
  :: d_step { MayCrash(id) -> Stop(First(id)); Elect(id) } \
  :: d_step { MayFail(id) && IsOpen(id) && First(id).phase != Stopped -> \
       failures++; First(id).phase = Aborting } \
  :: d_step { id <= begun -> LogAccept(id) } \
  LATE_STEP(id, 0) LATE_STEP(id, 1) LATE_STEP(id, 2) LATE_STEP(id, 3) \
  :: d_step { sent[id].prepare -> LogPrepare(id) } \
  :: d_step { sent[id].release -> LogDecide(id, Released) } \
  :: d_step { sent[id].abort -> LogDecide(id, Aborted) }

/* The first option changes nothing, so that fairness forces no event to help a move along. */
active proctype Environment() {
  d_step { assert(MOVES <= 4 && WRITES <= 3); shard[0].slot = Owned };
  do
  :: begun <= MOVES
  SHARD_EVENTS(0)
  SHARD_EVENTS(1)
  MOVE_EVENTS(1)
  MOVE_EVENTS(2)
#if MOVES > 2
  MOVE_EVENTS(3)
#endif
#if MOVES > 3
  MOVE_EVENTS(4)
#endif
#ifdef FAULT_SPOOL_GAP
  /* The deposed mover's node skips a write by installing a Raft snapshot, and carries on. */
  :: d_step { writes < WRITES && shard[0].slot == Copying && Successor(begun).phase != Stopped ->
       LogWrite(0, false) }
#endif
  od
}

#define OneOwner (!(Owns(0) && Owns(1)))

/* The copy that accepts writes contains every acknowledged write once, in order. */
#define Complete(s) (!Writable(s) || shard[s].value == history)
#define ExactWrites (Complete(0) && Complete(1))

/* A client may read in any state, so every readable copy must be current in every state. */
#define Current(s) (!Readable(s) || shard[s].value == history)
#define FreshReads (Current(0) && Current(1))

/* An entry with the highest epoch names the owner, or the shard that is about to activate. */
#define Heir(s) (shard[s].slot == Prepared && !Owns(1 - s))
#define NamesOwner(s) \
  (shard[s].epoch < shard[1 - s].epoch || Owns(shard[s].names) || Heir(shard[s].names))
#define Started (begun > 0)
#define EpochNamesOwner (!Started || (NamesOwner(0) && NamesOwner(1)))

#define Idle(s) (shard[s].outgoing == 0 && shard[s].parked == 0 && shard[s].incoming == 0)
#define Settled (Idle(0) && Idle(1) && (shard[0].slot == Owned || shard[1].slot == Owned))

ltl one_owner { [] OneOwner }
ltl exact_writes { [] ExactWrites }
ltl fresh_reads { [] FreshReads }
ltl epoch_names_owner { [] EpochNamesOwner }
ltl stays_attached { [] !detached }
ltl safety { [] (OneOwner && ExactWrites && FreshReads && EpochNamesOwner && !detached) }
ltl liveness { [] <> Settled }

/* This must be violated: a model in which the slot cannot move back would prove little. */
ltl never_returns { [] !(shard[0].slot == Owned && shard[0].epoch == 2 && writes == WRITES) }
