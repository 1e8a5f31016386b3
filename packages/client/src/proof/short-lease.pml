/*
 * A Spin model of short-lease-machine.ts and of the hub's expiry-machine.ts. docs/state-machines/short-lease.md has the rules.
 *
 * One client holds a lock and renews a heartbeat znode. Two hubs time that znode. Other sessions compete for the only permit.
 * A rival takes the lock as soon as the client's session is closed. The property is that the lock never has two holders.
 *
 * `npm test -- guarantees/spin` checks the model, and each of these variants, in which Spin must find a violation:
 *
 *   -DCLOSE_UNCHECKED    The hub closes the session without deleting the version that it has timed.
 *   -DCLOSE_ON_UNKNOWN   The hub closes the session although the reply to its delete was lost.
 *   -DKEEP_TIMER         The hub keeps its timer running when it sees another version.
 *   -DNO_STEP_LIMIT      The client lets one write extend its lease by more than one interval.
 *   -DCOUNT_FROM_REPLY   The client counts its lease from the reply, not from the request.
 *   -DCREATE_AGAIN       The client repeats its create after a lost reply.
 *   -DLIMIT_AFTER_REPLY  The client accepts the short deadline only when its create is answered.
 *   -DLONG_ON_UNKNOWN    The client returns to its session's deadline after a lost reply to its create.
 *   -DLONG_IF_FULL       After such a lost reply, the client returns to that deadline if no permit is free.
 *   -DLONG_IF_MISSING    The client returns to that deadline when a renewal finds no heartbeat.
 *   -DRENEW_AFTER_CLOSE  The client renews on its next connection, although it has sent a close of its session.
 *   -DMARGIN=0           The client allows for no clock drift.
 *
 * Two further variants are no faults. They show that the search reaches the states that matter:
 *
 *   -DREACH_TAKEOVER     The rival gets the lock after a renewal.
 *   -DREACH_REFUSAL      The client gets a short lease after a refusal.
 *
 * Faults:
 *
 *   - Every message can take any time, and every request or reply can be lost. An election or a lost quorum is such a delay.
 *   - A request can take effect after its sender has given up or restarted.
 *   - Every process can pause for any time between two steps, while its clock runs. An endless pause is a crash.
 *   - A hub can read any earlier version, also of a deleted heartbeat, and can restart at any time.
 *   - A hub's clock can be slow without limit. Once in a run, the hubs' clocks gain a tick, or the client's clock loses a tick.
 *
 * Assumptions and omissions:
 *
 *   - ZooKeeper's writes are linearizable, and a committed write is never lost.
 *   - The session never expires by itself. The session's own proof covers that, and can only shorten a lease.
 *   - The client checks its deadline in the same step in which it acts. Only fencing covers a pause between the two.
 *   - The search is exhaustive for a lease of three ticks and three versions.
 *   - The model checks safety only. It says nothing about failover times, or about healthy holders keeping their leases.
 */

#ifndef LEASE
#define LEASE 3 /* In ticks. */
#endif
#ifndef MARGIN
#define MARGIN 1
#endif
#define INTERVAL 1 /* Between two renewals. */
#ifndef MAX_VERSION
#define MAX_VERSION 2
#endif
#define HUBS 2
#define NONE 255

mtype = { idle, create, renew, remove, ok, noNode, refused, nobody, client, crowd }

/* ZooKeeper. */
bool sessionIsOpen = true
bool heartbeatExists
mtype permitOwner = nobody
byte version
byte newestReadable = NONE /* A stale read returns any version up to this one. */

/* The client. Timers count down to 0. */
bool isLimited       /* Whether the short deadline applies. */
byte leaseLeft
byte requestLeft     /* The lease from sending the request in flight, plus one interval. */
byte previousLeft    /* The same for the previous successful write. It limits what the next write gives. */
mtype call = idle    /* The request in flight, and then its reply. */
mtype lateCall = idle /* A request that the client has given up. */
bool maySendCreate = true
#ifdef REACH_REFUSAL
bool wasRefused
#endif

/* The hubs. */
byte timed[HUBS] = NONE /* The version that the hub is timing. */
byte waitLeft[HUBS]
byte nextWaitLeft[HUBS] /* The lease from first seeing that version, plus one interval. */
mtype deletion[HUBS] = idle
byte lateDeletion = NONE /* The version in a delete that its hub has given up. */
bool closeInFlight

bool hasDrifted
bool rivalHolds

/* The worst case: the client uses the lock whenever its deadline allows, even if a stale reply has granted it. */
#define clientHolds (!isLimited || leaseLeft > 0)

#define min(a, b) (a < b -> a : b)

inline countDown(timer) {
  timer = (timer > 0 -> timer - 1 : 0)
}

inline tickClient() {
  countDown(leaseLeft);
  countDown(requestLeft);
  countDown(previousLeft)
}

inline tickHub(hub) {
  countDown(waitLeft[hub]);
  countDown(nextWaitLeft[hub])
}

active proctype Time() {
end:
  do
  :: d_step { tickClient(); tickHub(0); tickHub(1) }
  :: d_step { tickClient(); tickHub(0) }
  :: d_step { tickClient(); tickHub(1) }
  :: d_step { tickClient() }
  :: d_step { !hasDrifted -> hasDrifted = true; tickHub(0); tickHub(1) }
  od
}

active proctype Client() {
end:
  do
  :: d_step {
       call == idle && maySendCreate ->
       maySendCreate = false;
       call = create;
       requestLeft = LEASE - MARGIN + INTERVAL;
       previousLeft = requestLeft;
#ifndef LIMIT_AFTER_REPLY
       if
       :: !isLimited -> isLimited = true; leaseLeft = LEASE - MARGIN
       :: else
       fi
#endif
     }
  /* A renewal names no version, so it needs no care after a lost reply. */
  :: d_step {
       call == idle && !maySendCreate ->
       call = renew;
       requestLeft = LEASE - MARGIN + INTERVAL
     }
  :: d_step {
       call == ok ->
       isLimited = true;
#ifdef COUNT_FROM_REPLY
       requestLeft = LEASE - MARGIN + INTERVAL;
#endif
       leaseLeft = (requestLeft > INTERVAL -> requestLeft - INTERVAL : 0);
#ifndef NO_STEP_LIMIT
       leaseLeft = min(leaseLeft, previousLeft);
#endif
       previousLeft = requestLeft;
       call = idle;
       requestLeft = 0
     }
  /* The heartbeat is gone, or its create is still under way. The short deadline stays. */
  :: d_step {
       call == noNode ->
#ifdef LONG_IF_MISSING
       isLimited = false;
#endif
       call = idle;
       requestLeft = 0
     }
  /* The client ends a session whose lease has run out. The close can arrive late, so the client never renews again. */
  :: atomic {
       call == noNode && isLimited && leaseLeft == 0 ->
       call = idle;
       requestLeft = 0;
       closeInFlight = true;
#ifndef RENEW_AFTER_CLOSE
       break
#endif
     }
  /* No create can take effect any more, so the session's own deadline is enough. The client may try another permit. */
  :: d_step {
       call == refused ->
#ifdef REACH_REFUSAL
       wasRefused = true;
#endif
       isLimited = false;
       maySendCreate = true;
       call = idle;
       leaseLeft = 0;
       requestLeft = 0;
       previousLeft = 0
     }
  /* The connection breaks. */
  :: atomic {
       call != idle ->
       if
       :: call == create || call == renew -> lateCall = call
       :: skip
       fi;
#ifdef LONG_ON_UNKNOWN
       isLimited = isLimited && call != create;
#endif
#ifdef LONG_IF_FULL
       if
       :: call == create && permitOwner != nobody -> isLimited = false
       :: else
       fi;
#endif
#ifdef CREATE_AGAIN
       /* The client cannot tell a lost create from a lost reply. */
       maySendCreate = (newestReadable == NONE || newestReadable == 0);
#endif
       call = idle;
       requestLeft = 0
     }
  od
}

/* One transaction creates the permit and the heartbeat. */
#define canCreate (sessionIsOpen && permitOwner == nobody)
#define canRenew (sessionIsOpen && heartbeatExists && version < MAX_VERSION)
#define canDelete(expected) (heartbeatExists && version == expected)

inline applyCreate() {
  permitOwner = client;
  heartbeatExists = true;
  version = 0;
  newestReadable = 0
}

inline applyRenew() {
  version++;
  newestReadable = version
}

active proctype ZooKeeper() {
end:
  do
  :: d_step { call == create && canCreate -> applyCreate(); call = ok }
  /* The permit is taken, or the servers lack the folder, or they are full. */
  :: d_step { call == create -> call = refused }
  :: d_step { call == renew && canRenew -> applyRenew(); call = ok }
  :: d_step { call == renew && !heartbeatExists -> call = noNode }
  :: d_step { lateCall == create && canCreate -> applyCreate(); lateCall = idle }
  :: d_step { lateCall == renew && canRenew -> applyRenew(); lateCall = idle }
  :: d_step { lateDeletion != NONE && canDelete(lateDeletion) -> heartbeatExists = false; lateDeletion = NONE }
  :: d_step { closeInFlight -> closeInFlight = false; sessionIsOpen = false; heartbeatExists = false }
  od
}

active proctype Crowd() {
end:
  do
  :: d_step { permitOwner == nobody -> permitOwner = crowd }
  :: d_step { permitOwner == crowd -> permitOwner = nobody }
  od
}

inline forget() {
  timed[me] = NONE;
  waitLeft[me] = 0;
  nextWaitLeft[me] = 0;
  deletion[me] = idle
}

proctype Hub(byte me) {
  byte seen;
end:
  do
  /* The reply to a read arrives. It can be of any age. */
  :: atomic {
       deletion[me] == idle && newestReadable != NONE ->
       seen = 0;
       do
       :: seen < newestReadable -> seen++
       :: break
       od;
       if
       :: seen != timed[me] ->
          waitLeft[me] = (seen == timed[me] + 1 -> min(LEASE, nextWaitLeft[me]) : LEASE);
          nextWaitLeft[me] = LEASE + INTERVAL;
          timed[me] = seen
#ifdef KEEP_TIMER
       :: seen != timed[me] && timed[me] != NONE -> timed[me] = seen
#endif
       :: else
       fi;
       seen = 0
     }
  :: d_step {
       deletion[me] == idle && timed[me] != NONE && waitLeft[me] == 0 ->
#ifdef CLOSE_UNCHECKED
       deletion[me] = ok
#else
       deletion[me] = remove
#endif
     }
  /* ZooKeeper executes the delete. */
  :: d_step {
       deletion[me] == remove ->
       if
       :: canDelete(timed[me]) -> heartbeatExists = false; deletion[me] = ok
       :: else -> forget()
       fi
     }
  :: d_step { deletion[me] == ok -> closeInFlight = true; forget() }
  /* The hub restarts, or loses the reply to its delete. */
  :: atomic {
       timed[me] != NONE ->
       if
       :: deletion[me] == remove -> lateDeletion = timed[me]
       :: skip
       fi;
#ifdef CLOSE_ON_UNKNOWN
       closeInFlight = closeInFlight || deletion[me] != idle;
#endif
       forget()
     }
  od
}

active proctype Rival() {
end:
  !sessionIsOpen -> rivalHolds = true
}

active proctype NeverTwoHolders() {
end:
#if defined(REACH_TAKEOVER)
  atomic { rivalHolds && version > 0 -> assert(false) }
#elif defined(REACH_REFUSAL)
  atomic { wasRefused && heartbeatExists -> assert(false) }
#else
  atomic { clientHolds && rivalHolds -> assert(false) }
#endif
}

init {
  atomic { run Hub(0); run Hub(1) }
}
