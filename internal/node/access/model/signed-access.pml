/*
 * Versions of the access file, at two approvals (docs/spec/access.md). `make model` runs it.
 *
 * Nodes 0 to 2 are honest. A fourth is faulty, with its operator: it signs and reports anything, to
 * anyone, at any time or never.
 * A node that is down takes no steps. Clocks and keysets are left out.
 * A version either lists the stolen key or not. No honest operator approves a difference that adds it.
 *
 *   -DRESTORE node 0 is restored once, from a backup of any age
 *   -DEVICT   the faulty node is blocked, and the spare, node 3, takes its place
 *   -DSKIP    operators may sign a serial that is higher than the next
 *   -DRECOVER nodes 0 and 1 are restored from backups of any age, serve at their operators' word, and revoke
 *   -DTHREE   only two honest nodes
 *   -DFILES=N honest operators propose at most N versions; 2 unless given, and at most 3
 *   -DOFF=X   weakens rule X, or tries what the specification rejects
 *   -DLIMIT=X asserts more than the specification promises
 */
#define MEMBERS  1  /* rule 1: count members, not signatures */
#define BLOCKED  2  /* rule 1: a blocked member does not count */
#define BASE     3  /* rule 2: the base is the node's version, not any signed one */
#define SERIAL   4  /* rule 3 */
#define FETCH    5  /* rule 4 */
#define RELAY    6  /* rule 4: the signatures travel with the version */
#define REPORTS  7  /* rule 4: reports count as signatures do */
#define WAIT     8  /* rule 5 */
#define SAME     9  /* rule 5: until then, signatures do not suffice */
#define DENY     10 /* rule 7: the list is apart from the version */
#define DEADLINE 11 /* rejected: signatures expire, and then only reports count */
#define TIE      12 /* rejected: the higher hash wins between equal serials */
#define FLOOR    13 /* rule 12: a node signs no serial below that of its waiting approval */
#define ABOVE    14 /* rule 14: after a recovery, the serial is above all that were ever approved */

#define RIVALS   1  /* honest nodes never hold two versions with one serial */
#define ALONE    2  /* a version spreads from one node after its other signer is blocked */
#define LOST     3  /* an approval that a node gave before its restore is harmless */
#define OPEN     4  /* a revocation is complete although an approval with a higher serial waits */
#ifndef SKIP
#define SKIP 0
#endif
#ifndef RECOVER
#define RECOVER 0
#endif
#ifndef OFF
#define OFF 0
#endif
#ifndef LIMIT
#define LIMIT 0
#endif
#ifndef THREE
#define THREE 0
#endif
#ifndef RESTORE
#define RESTORE 0
#endif
#ifndef EVICT
#define EVICT 0
#endif
#ifndef FILES
#define FILES 2
#endif

#define REPAIR 4 /* approved after the alert */
#define FORGED 5

byte serial[6], signers[6]; /* of each version; the honest signers, as a mask */
bool lists[6];              /* the stolen key */
byte made, expired;
byte at[4], offers[4];      /* each node's version, and its operator's waiting approval */
byte members = (THREE -> 3 : 7), serving = (THREE -> 3 : 7);
bool restored, blocked, denied, overwritten;
bool recovered, renewed;    /* both nodes were restored; both have had the revocation since */
byte revoked;               /* a version without the key, once all honest nodes have had it at one time */
hidden byte k, survives_recovery, approved, stays_revoked, stays_denied, catches_up, evicted_has_no_vote;

#define only(i)      (1 << (i))
#define has(set, i)  (((set) >> (i)) & 1)
#define several(set) ((set) & ((set) - 1))
#define nodes(f, v)  (f(0, v) | f(1, v) << 1 | f(2, v) << 2 | f(3, v) << 3)
#define some(f, i)   (f(1, i) || f(2, i) || f(3, i))

#define holds(i, v)   (has(serving, i) && at[i] == (v))
#define offered(i, v) (offers[i] == (v))
#define level(i, v)   (has(serving, i) && serial[at[i]] == serial[v])
#define above(i, v)   (has(serving, i) && serial[at[i]] > serial[v])
#define higher(i, v)  (serial[offers[i]] > serial[v])
#define admits(i, v)  (has(serving, i) && lists[at[i]])
#define holders(v)    nodes(holds, v)
#define faulty        (!blocked || OFF == BLOCKED)
#define fresh(v)      (!has(expired, v))
#define newer(v, i)   (serial[v] > serial[at[i]] || OFF == TIE && serial[v] == serial[at[i]] && v > at[i])
#define open(i)       (has(serving, i) || OFF == SAME && has(members, i))
#define waiting(i)    has(members & ~serving, i)
#define larger(a, b)  ((a) > (b) -> (a) : (b))
#define top           larger(serial[1], larger(serial[2], serial[3]))
#define signs(i, n)   (has(serving, i) && !recovered && (OFF == FLOOR || (n) >= serial[offers[i]]))
#define ahead(v, i)   (lists[v] && serial[v] > serial[at[i]])

/* What the honest nodes can show each other, and what the faulty one can add. */
#define proven(v)   (several(nodes(offered, v)) || holders(v) && (several(signers[v]) || !blocked && OFF != RELAY))
#define spreads(v)  (proven(v) && fresh(v) || OFF != REPORTS && several(holders(v)))
#define provable(v) (fresh(v) && (several(signers[v]) || faulty && (signers[v] || OFF == MEMBERS)) || \
	faulty && OFF != REPORTS && holders(v))

/* The alert: the nodes differ, and no fetch can change that. */
#define newest(v)   (holders(v) && !nodes(above, v))
#define rival(v, i) (newest(v) && nodes(level, v) != holders(v))
#define alone(v, i) (blocked && newest(v) && !several(holders(v)) && !several(signers[v]))
#define late(v, i)  (serial[v] >= serial[REPAIR])
#define agreed      (holders(at[1]) == members)
#define excused     (LIMIT != RIVALS && some(rival, 0) || LIMIT != ALONE && some(alone, 0) || THREE && waiting(0))

/*
 * With skipping, a revocation counts only once no approval with a higher serial waits; see OPEN.
 * After a restore, it counts only once the node's earlier approvals are overtaken; see LOST.
 * After a recovery, operators approve nothing else.
 */
inline check() {
	revoked = (!revoked && !recovered && agreed && !lists[at[1]] && (!SKIP || LIMIT == OPEN || !nodes(higher, at[1])) &&
		(LIMIT == LOST || !restored || !some(ahead, 1)) -> at[1] : revoked);
	renewed = renewed || recovered && at[0] == made && at[1] == made;
	survives_recovery = !renewed || !admits(0, 0) && !admits(1, 0);
	assert(survives_recovery);
	approved = !holders(FORGED);
	assert(approved);
	stays_revoked = !revoked || !nodes(admits, 0);
	assert(stays_revoked);
	stays_denied = !(denied && overwritten && admits(1, 0));
	assert(stays_denied)
}

inline take(i, v) {
	at[i] = v;
	offers[i] = (serial[offers[i]] > serial[v] -> offers[i] : 0);
	overwritten = overwritten || OFF == DENY && denied && i == 1
}

inline confirm(i, v) {
	at[i] = (serial[at[i]] > serial[v] || OFF == SAME && serial[at[i]] == serial[v] -> at[i] : v);
	serving = serving | only(i)
}

inline sign(i, v) {
	signers[v] = (signers[v] & ~only(i) -> 7 : only(i)); /* two are as good as all */
	offers[i] = v
}

inline propose(i, number, key) {
	made++;
	serial[made] = number;
	lists[made] = key;
	sign(i, made)
}

#define step(guard, action) :: d_step { (guard) -> action; check() }
#define each(f, i) f(i, 1) f(i, 2) f(i, 3) f(i, REPAIR)

#define fetch(i, v) step(OFF != FETCH && open(i) && newer(v, i) && spreads(v), take(i, v))
#define start(i, v) step(waiting(i) && several(holders(v)), confirm(i, v))
#define node(i)     each(fetch, i) each(start, i) start(i, 0)

/* Every step of Honest raises a serial or starts a node. So if it stops only at the goal, it gets there. */
proctype Honest() {
	do
	node(0) node(1) node(2) node(3)
	:: atomic { else ->
		if
		:: LIMIT != RIVALS && !blocked && !recovered && !serial[REPAIR] && some(rival, 0) && nodes(level, at[1]) == serving ->
			serial[REPAIR] = larger(serial[at[1]] + 1, (SKIP -> top : 0)); /* two operators answer the alert */
			sign(1, REPAIR);
			sign((has(serving, 0) -> 0 : 2), REPAIR);
			made = FILES
		:: else ->
			/* The repair must work, unless it meets a rival of its own, a restore or a block. */
			catches_up = agreed || excused && (!serial[REPAIR] || some(late, 0) || restored || blocked);
			assert(catches_up)
		fi
	}
	od
}

#define second(i, v) step(signs(i, serial[v]) && !serial[REPAIR] && signers[v] && \
	(serial[v] == serial[at[i]] + 1 || SKIP && serial[v] > serial[at[i]]) && (!lists[v] || lists[at[i]]), sign(i, v))
#define misled(i, v) step(has(serving, i) && made < FILES && signers[v], propose(i, serial[v] + 1, lists[v]))
#define first(i, by, key) step(signs(i, serial[at[i]] + by) && made < FILES - RECOVER, propose(i, serial[at[i]] + by, key))
#define operator(i)  each(second, i) first(i, 1, lists[at[i]]) first(i, 1, false)
#define skipper(i)   first(i, 2, lists[at[i]]) first(i, 2, false)

#define show(i, v) step(open(i) && (newer(v, i) || OFF == SERIAL) && serial[v] && provable(v), \
	evicted_has_no_vote = !blocked || several(signers[v]) || holders(v); assert(evicted_has_no_vote); take(i, v))
#define vouch(i, v)  step(waiting(i) && faulty && holders(v), confirm(i, v))
#define expire(i, v) step(v != REPAIR && signers[v], expired = expired | only(v))
#define restore(i, v) step(!restored && backup(i, v), \
	restored = true; at[i] = v; offers[i] = 0; serving = serving & ~(OFF != WAIT -> only(i) : 0))
#define backup(i, v) (v == at[i] || (v == 0 || signers[v]) && serial[v] < serial[at[i]])
#define recover(v, w) step(!recovered && !serial[REPAIR] && backup(0, v) && backup(1, w), \
	recovered = true; revoked = 0; at[0] = v; at[1] = w; \
	k = (OFF == ABOVE -> larger(serial[v], serial[w]) : top); propose(0, k + 1, false); sign(1, made))
#define disaster(v)  recover(v, 0) recover(v, 1) recover(v, 2)
#define attack(i)    each(show, i) show(i, FORGED) each(vouch, i) vouch(i, 0)

/* A run has only the steps that it can take, since each takes time to compile. */
proctype Trouble() {
end:	do
	operator(0) operator(1) operator(2)
	attack(0) attack(1) attack(2) attack(3)
#if SKIP
	skipper(0) skipper(1) skipper(2)
#endif
#if OFF == BASE
	each(misled, 0) each(misled, 1) each(misled, 2)
#endif
#if OFF == DEADLINE
	each(expire, 0)
#endif
#if RESTORE
	each(restore, 0) restore(0, 0)
#endif
#if RECOVER
	disaster(0) disaster(1) disaster(2)
#endif
	step(EVICT && !blocked, blocked = true; members = 15)
	step(OFF == DENY, denied = true)
	od
}

init {
	atomic { lists[0] = true; lists[FORGED] = true; serial[FORGED] = 9; run Honest(); run Trouble() }
}
