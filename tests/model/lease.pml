/*
 * One session that holds one lock. docs/internals/model.md says what this model covers and omits.
 *
 * Any enabled step can happen next, and time can pass between any two steps. So every message can be delayed or lost,
 * and every timeout of the client and of Raft can have any value. check.py sets the parameters below.
 */
#ifndef CONNECTIONS
#define CONNECTIONS 3
#endif
#ifndef TERMS
#define TERMS 2
#endif
#ifndef TTL
#define TTL 3 /* in ticks */
#endif
#ifndef GRACE
#define GRACE 2 /* 0: none, as for a lease */
#endif
#ifndef LATE_ATTACHES
#define LATE_ATTACHES true /* An attach can arrive after the client has abandoned its connection. */
#endif
#ifndef GIVES_BACK
#define GIVES_BACK false /* The client gives back a lost session. */
#endif
#ifndef FAULT
#define FAULT NO_FAULT /* the rule to break */
#endif

mtype = {
  NO_FAULT,
  EVERY_CLOSE_STARTS_GRACE,
  PING_WITHOUT_EPOCH_COUNTS,
  DEPOSED_LEADER_RENEWS,
  KEEP_ALIVE_ANSWERED_AFTER_CLOSE,
  DISCONNECT_IGNORES_EPOCH,
  ATTACH_LEAVES_GRACE_RUNNING,
  CLIENT_COUNTS_FROM_REPLY,
  CLIENT_COUNTS_PING_AS_RENEWAL,
  CLIENT_USES_OLD_CONNECTIONS,
  CLIENT_RETURNS_TO_OLD_CONNECTION,
  CLIENT_WAITS_FOR_TIMER,
  GIVE_BACK_BEFORE_DEADLINE,
  GIVE_BACK_WHILE_PAUSED,
  GIVE_BACK_AFTER_TICKET,
  GIVE_BACK_UNDER_GUARD
};

#define MAX(a, b) ((a) > (b) -> (a) : (b))

/* ---- The replicated state, which includes every logged entry that will be committed ---- */

byte term = 1; /* The leaders of earlier terms are deposed, but never find out. */
byte epoch;    /* 0 until the session is opened */
byte ttl_left;
byte grace_left; /* 0 unless the grace is running */
bool has_ended;  /* The lock then goes to a rival at once. */

/* ---- The connections ---- */

mtype = { ATTACH, KEEP_ALIVE, PING };
mtype = { IDLE, SENT, LOGGED, ANSWERED };

typedef Connection {
  mtype request = ATTACH;
  mtype stage = IDLE;
  byte age; /* ticks since the client sent the request */

  byte leader; /* the term of the leader that logged the attach */
  byte attach_epoch;
  bool is_closed, starts_grace
}
Connection connections[CONNECTIONS];
#define it connections[id]

/* The last epoch that each term's leader has applied. That leader has bound the session to this epoch's connection. */
byte applied_epoch[TERMS + 1];
#define IS_BOUND (it.leader != 0 && applied_epoch[it.leader] == it.attach_epoch && !it.is_closed)

/* ---- The client ---- */

byte dialled; /* the number of connections on which it has sent an open or attach */
bool has_returned; /* to the connection before the last */
byte client_ttl_left, client_grace_left;
bool reports_held;
bool is_lost; /* The loss is final. Until then, a late reply can revive the session, as with lockctl --pause. */
#define IS_IN_USE (!is_lost && (id + 1 + has_returned == dialled || (id < dialled && FAULT == CLIENT_USES_OLD_CONNECTIONS)))
#define IS_BEFORE_DEADLINE (client_ttl_left > 0 && (GRACE == 0 || client_grace_left > 0))

inline send(kind) {
  it.request = kind;
  it.stage = SENT;
  printf("connection %d: the client sends %e\n", id, it.request)
}

inline credit(applies, left, duration) {
  if
  :: applies -> left = MAX(left, duration - (FAULT == CLIENT_COUNTS_FROM_REPLY -> 0 : it.age))
  :: else
  fi
}

/* The client's end of a connection. */
proctype Client(byte id) {
  do
  /* It opens or attaches on this connection. Until then it uses the previous one, however long that has been silent. */
  :: d_step { dialled == id && !is_lost -> dialled++; has_returned = false; send(ATTACH) }
  :: d_step {
       FAULT == CLIENT_RETURNS_TO_OLD_CONNECTION && dialled == id + 2 && !has_returned && it.request == PING && it.stage == ANSWERED ->
       has_returned = true; it.stage = IDLE;
       printf("connection %d: the client gets a late reply, and returns to this connection\n", id)
     }
  /* It has the reply to the attach, and so it knows the epoch. */
  :: d_step { IS_IN_USE && it.stage == IDLE -> send(KEEP_ALIVE) }
  :: d_step { IS_IN_USE && it.stage == IDLE -> send(PING) }
  :: d_step {
       IS_IN_USE && it.stage == ANSWERED ->
       credit(it.request != PING || FAULT == CLIENT_COUNTS_PING_AS_RENEWAL, client_ttl_left, TTL);
       credit(true, client_grace_left, GRACE);
       reports_held = reports_held || IS_BEFORE_DEADLINE;
       printf("connection %d: the client gets the reply to %e\n", id, it.request);
       it.request = ATTACH; it.stage = IDLE; it.age = 0
     }
  od
}

/* The node's end of a connection. A proxy or relay can deliver the attach to whichever node leads by then. */
proctype Node(byte id) {
  do
  /* The first open creates the session. A repeated open, an attach and a session transfer have the same effect. */
  :: d_step {
       it.request == ATTACH && it.stage == SENT && !has_ended && (LATE_ATTACHES || IS_IN_USE) ->
       epoch++;
       ttl_left = TTL;
       grace_left = (FAULT == ATTACH_LEAVES_GRACE_RUNNING -> grace_left : 0);
       it.leader = term; it.attach_epoch = epoch; it.stage = LOGGED;
       printf("connection %d: the leader of term %d logs the attach, with epoch %d\n", id, term, epoch)
     }
  /* The leader applies that entry, perhaps after it has been deposed. */
  :: d_step {
       it.stage == LOGGED && applied_epoch[it.leader] < it.attach_epoch ->
       applied_epoch[it.leader] = it.attach_epoch;
       it.starts_grace = (it.attach_epoch == 1 || FAULT == EVERY_CLOSE_STARTS_GRACE);
       it.stage = ANSWERED
     }

  /* A keep-alive needs a commit. That may follow the close, but the reply then has no connection. */
  :: d_step {
       it.request == KEEP_ALIVE && it.stage == SENT && it.leader == term && it.attach_epoch == epoch && !has_ended ->
       ttl_left = TTL;
       it.stage = (it.is_closed && FAULT != KEEP_ALIVE_ANSWERED_AFTER_CLOSE -> SENT : ANSWERED)
     }
  :: d_step {
       FAULT == DEPOSED_LEADER_RENEWS && it.request == KEEP_ALIVE && it.stage == SENT && it.leader < term ->
       it.stage = ANSWERED
     }

  /* A ping needs none, so a deposed leader answers it too. */
  :: d_step { it.request == PING && it.stage == SENT && IS_BOUND -> it.starts_grace = true; it.stage = ANSWERED }
  /* Clients also ping while they wait for the attach, without an epoch. The node only refuses such a ping. */
  :: d_step { FAULT == PING_WITHOUT_EPOCH_COUNTS && IS_BOUND -> it.starts_grace = true }

  /* The client, a proxy or a relay has closed the connection. The client need not know. */
  :: d_step { GRACE > 0 && IS_BOUND -> it.is_closed = true; printf("connection %d: the node sees it close\n", id) }
  /* The leader logs the disconnect, which needs a commit. */
  :: d_step {
       it.is_closed && it.starts_grace && it.leader == term && !has_ended ->
       it.starts_grace = false;
       printf("connection %d: the leader logs the disconnect\n", id);
       if
       :: grace_left == 0 && (it.attach_epoch == epoch || FAULT == DISCONNECT_IGNORES_EPOCH) -> grace_left = GRACE
       :: else
       fi
     }
  od
}

/* ---- Giving back a lost session ---- */

bool is_guard_running;
/* After a ticket or a fork, a second process knows the nonce. It reports a loss, but Client still uses the session. */
bool has_bystander;
bool is_give_back_sent, was_given_back;

proctype Program() {
  do
  :: d_step { reports_held && !is_guard_running -> is_guard_running = true; printf("the program enters its guard\n") }
  :: d_step { is_guard_running -> is_guard_running = false; printf("the program drops its hold\n") }
  :: d_step {
       epoch > 0 && !is_lost && (!IS_BEFORE_DEADLINE || FAULT == GIVE_BACK_BEFORE_DEADLINE) ->
       is_lost = true;
       printf("the client stops renewing the session\n")
     }
  :: d_step { FAULT == GIVE_BACK_AFTER_TICKET && reports_held -> has_bystander = true; printf("the program writes a ticket\n") }
  :: d_step {
       (is_lost || has_bystander || (FAULT == GIVE_BACK_WHILE_PAUSED && epoch > 0 && !IS_BEFORE_DEADLINE)) &&
       (!is_guard_running || FAULT == GIVE_BACK_UNDER_GUARD) ->
       is_give_back_sent = true;
       printf("the client gives the session back\n")
     }
  /* The request needs only the nonce, so it takes effect in any later term and epoch. */
  :: d_step {
       is_give_back_sent && !has_ended ->
       has_ended = true; was_given_back = true; ttl_left = 0; grace_left = 0;
       printf("the leader ends the session\n")
     }
  od
}

proctype Elections() {
  do
  :: d_step { term < TERMS -> term++; printf("term %d begins\n", term) }
  od
}

/* Cluster time runs as fast as the client's clock, which is the worst case. */
proctype Time() {
  byte id;
  do
  :: d_step {
       has_ended = has_ended || ttl_left == 1 || grace_left == 1;
       printf("a tick passes; has_ended = %d\n", has_ended);
       ttl_left = (has_ended -> 0 : MAX(ttl_left - 1, 0));
       grace_left = (has_ended -> 0 : MAX(grace_left - 1, 0));

       client_ttl_left = MAX(client_ttl_left - 1, 0);
       client_grace_left = MAX(client_grace_left - 1, 0);
       /* A check of the lock reads the clock. The alternative, a flag that a timer clears, can be late. */
       reports_held = reports_held && (IS_BEFORE_DEADLINE || FAULT == CLIENT_WAITS_FOR_TIMER);
       for (id : 0 .. CONNECTIONS - 1) {
         it.age = (IS_IN_USE && it.stage != IDLE -> it.age + (it.age < MAX(TTL, GRACE)) : 0)
       }
       id = 0
     }
  :: d_step { reports_held && !IS_BEFORE_DEADLINE -> reports_held = false }
  od
}

init {
  byte id;
  atomic {
    for (id : 0 .. CONNECTIONS - 1) { run Client(id); run Node(id) }
    if
    :: GIVES_BACK -> run Program()
    :: else
    fi;
    run Elections();
    run Time()
  }
}

/* ---- The promises ---- */

/* The session does not end before the client's deadline, and no later reply moves that deadline past the end. */
ltl never_early { [] !(has_ended && IS_BEFORE_DEADLINE) }
/* The holder reports the loss before a rival gets the lock. */
ltl holder_knows_first { [] !(has_ended && reports_held) }
/* The client never frees the lock while the code of a guard runs. */
ltl guard_ends_first { [] !(was_given_back && is_guard_running) }
/* All three, in one search. */
ltl promises { [] !(has_ended && (IS_BEFORE_DEADLINE || reports_held || (was_given_back && is_guard_running))) }

/* ---- Claims that must be false. If one were true, the model would miss the situations that matter. ---- */

#define first connections[0]
#define second connections[1]
ltl never_ends { [] !has_ended }
ltl never_given_back { [] !was_given_back }
ltl never_held_after_failover { [] !(reports_held && second.leader == 2 && second.stage == IDLE) }
ltl never_held_after_silence { [] !(reports_held && dialled == 1 && first.age > 0 && first.stage == ANSWERED) }
ltl no_grace_after_failover { [] !(grace_left > 0 && second.leader == 2 && second.attach_epoch == 2) }
ltl no_late_attach_beside_deposed_leader {
  [] !(first.leader == 2 && first.is_closed && second.leader == 1 && second.request == PING && second.stage == ANSWERED)
}
