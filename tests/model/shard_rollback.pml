/*
 * One slot moves between two shards, and one of them goes back to an earlier state once: by a
 * restore, which detaches it, or by a rollback, which it does not notice. run.py checks this.
 *
 * slot_move.pml covers the steps of a copy and faults of the network, so here each message is one
 * atomic step. Each FAULT_* macro breaks one rule.
 */

#ifndef MOVES
#define MOVES 3
#endif

/* Kept: released, and not acknowledged by the target. */
mtype = { Elsewhere, Owned, Frozen, Kept, Prepared };
mtype = { None, Stale, Current };

typedef Shard {
  mtype slot = Elsewhere;
  mtype data = None;
  byte epoch;    /* The map's entry for the slot: its epoch, and the shard that it names. */
  bit names;
  byte outgoing; /* The IDs of the open moves, or 0. */
  byte incoming;
  byte fence;    /* The last move that this shard has accepted. */
  byte released; /* The last move that it has released. */
  bool detached
};

/* The third element is the snapshot of shard `victim`. */
Shard shard[3];
bit victim;
bool has_snapshot, went_back;
bool must_survive; /* The healthy shard had the data when the other one went back. */
byte moves;

#define me shard[s]
#define other shard[1 - s]
#define Linked (!shard[0].detached && !shard[1].detached)
#define Holds(s) (shard[s].slot == Owned || shard[s].slot == Frozen)
#define Serves(s) (Holds(s) && !shard[s].detached)

inline Copy(to, from) {
  to.slot = from.slot; to.data = from.data; to.epoch = from.epoch; to.names = from.names;
  to.outgoing = from.outgoing; to.incoming = from.incoming; to.fence = from.fence;
  to.released = from.released
}

inline Drop(one) { one.slot = Elsewhere; one.data = None; one.incoming = 0; one.outgoing = 0 }

inline GoBack() {
  went_back = true;
  must_survive = Holds(1 - victim) || shard[1 - victim].slot == Kept;
  Copy(shard[victim], shard[2]);
  /* A copy that came by the open move is as new as the source's. */
  if
  :: shard[2].data != None && !(shard[1 - victim].outgoing != 0 &&
                                shard[2].fence == shard[1 - victim].outgoing) ->
     shard[victim].data = Stale
  :: else
  fi
}

#ifdef FAULT_NO_TAKE_BACK
#define TakesBack false
#else
#define TakesBack (other.slot == Kept && !(Holds(s) && me.epoch >= other.epoch))
#endif

/* What `metaStore shard attach` decides for the detached shard s. */
inline Attach() {
  if
  :: Holds(1 - s) -> Drop(me); other.slot = Owned
  :: !Holds(1 - s) && me.slot == Prepared && other.released == me.incoming ->
     me.slot = Owned; Drop(other)
  :: else ->
     if
     :: other.slot == Prepared || TakesBack -> other.slot = Owned; Drop(me)
     :: else -> me.slot = Owned; Drop(other)
     fi
  fi;
  me.incoming = 0; me.outgoing = 0; other.incoming = 0; other.outgoing = 0;
  me.epoch = (me.epoch > other.epoch -> me.epoch : other.epoch) + 1;
  me.names = (me.slot == Owned -> s : 1 - s);
  other.epoch = me.epoch; other.names = me.names;
  me.detached = false
}

#ifdef FAULT_NO_DETACH
#define Contradicts false
#else
#define Contradicts (Holds(s) || (other.names == s && me.slot != Prepared))
#endif

#ifdef FAULT_ACKNOWLEDGE_UNKNOWN_RELEASE
#define KnowsRelease true
#else
#define KnowsRelease (other.epoch >= me.epoch && !(other.incoming != 0 && other.names != s))
#endif

/* What a shard's leader and its operator keep trying. */
active [2] proctype Work() {
  bit s = _pid;
  do
  :: d_step { Linked && me.slot == Frozen && other.slot == Elsewhere && other.fence < me.outgoing ->
       other.slot = Prepared; other.data = me.data;
       other.incoming = me.outgoing; other.fence = me.outgoing }
  :: d_step { Linked && me.slot == Frozen && other.incoming == me.outgoing ->
       me.slot = Kept; me.epoch++; me.names = 1 - s; me.released = me.outgoing }
  /* The source forgets an abort without telling the target. */
  :: d_step { !me.detached && me.slot == Frozen -> me.slot = Owned; me.outgoing = 0 }
  :: d_step { Linked && me.slot == Kept && other.incoming == me.outgoing ->
       other.slot = Owned; other.incoming = 0; other.epoch = me.epoch; other.names = 1 - s }
  :: d_step { Linked && me.slot == Kept && other.incoming != me.outgoing && KnowsRelease ->
       Drop(me) }
#ifndef FAULT_TARGET_NEVER_ASKS
  :: d_step { Linked && me.slot == Prepared && other.outgoing != me.incoming ->
       if
       :: other.released >= me.incoming -> me.detached = true
       :: other.released < me.incoming && me.names == s -> me.slot = Owned; me.incoming = 0
       :: else -> Drop(me)
       fi }
#endif
  :: d_step { Linked && other.epoch > me.epoch ->
       if
       :: Contradicts -> me.detached = true
       :: else -> me.epoch = other.epoch; me.names = other.names
       fi }
  :: d_step { me.detached && !other.detached -> Attach() }
  od
}

/* The first option only chooses a shard, so that fairness forces no event. */
active proctype Environment() {
  bit s;
  d_step { shard[0].slot = Owned; shard[0].data = Current };
  do
  :: s = 1 - s
  :: d_step { moves < MOVES && Linked && me.slot == Owned && me.epoch >= other.epoch ->
       moves++; me.slot = Frozen; me.outgoing = moves }
  :: d_step { !has_snapshot -> has_snapshot = true; victim = s; Copy(shard[2], me) }
  :: d_step { has_snapshot && !went_back -> GoBack() }
  :: d_step { has_snapshot && !went_back -> GoBack(); shard[victim].detached = true }
  od
}

#define Idle(s) (shard[s].outgoing == 0 && shard[s].incoming == 0)
#define Settled (Linked && Idle(0) && Idle(1) && Serves(0) != Serves(1))
#define HarmsNobody (Linked || (went_back && !shard[1 - victim].detached))
#define KeepsData (!must_survive || shard[0].data == Current || shard[1].data == Current)

ltl safety { [] (HarmsNobody && KeepsData) }
ltl liveness { [] <> Settled }
