/*
 * Next epoch, reshare, abort, destroy and recall of a TAE3 keyset (docs/spec.md 10.5 and 10.7,
 * docs/spec/joint-reshare.md, docs/spec/backups.md).
 * .ci/model runs it.
 *
 * Invariants: an epoch that nobody destroyed keeps its honest shares, an epoch number has one key,
 * an epoch does not return at a node that destroyed it, and members archive the same generation.
 * A node that has heard of a destruction waits for no reshare that this has doomed, and aborts no other.
 * The keyset is 2 of 3. Signatures are ideal, and writes are atomic. The model omits clients,
 * restores, repair, closed epochs, deletion, a next epoch after a reshare, and any other liveness.
 *
 * Nodes 0 to 2 are honest. A fourth is a Byzantine member of every attempt: it chooses the
 * proposals, and holds a certificate as soon as the honest members have signed. It shows
 * that to anyone at any time, or never, which also covers lost and reordered messages.
 *
 *   attempt 0      epoch 1, complete    nodes 0, 1
 *   attempts 1, 2  epoch 2              nodes 0, 1
 *   attempt 3      refresh              nodes 0, 1
 *   attempt 4      reshare              nodes 0, 2
 *
 * A higher attempt is newer. Sets of epochs are masks: 1, 2, or 3 for both.
 */

/*
 * -DOFF=NAME switches off one rule. The Go code that enforces it has the comment "Rule NAME",
 * and a mutant in testdata/mutants.
 */
#define ONE_KEY       1 /* certify one attempt per epoch number */
#define EXCLUSIVE     2 /* do not certify a next epoch and a reshare of one base */
#define EXACT_EPOCHS  3 /* a reshare lists exactly the epochs held */
#define HIGHER_NUMBER 4 /* its number is above that of every live epoch */
#define STORE_FIRST   5 /* store shares before certifying */
#define KEEP_ON_ABORT 6 /* keep certified shares after an abort */
#define RETIRED_FIRST 7 /* write retired epochs before the active one */
#define DESTROY_ALL   8 /* destroy the shares of incomplete attempts too */
#define ERASE_LAST    9 /* erase the previous generation only after the switch */
#define ARCHIVE_SETTLED 10 /* archive no epoch that an incomplete, certified reshare holds */
#define RECALL_APART    11 /* no ceremony uses a recalled share */
#define OVERTAKEN 12 /* abort a reshare once a member has destroyed one of its epochs */
#define STAYING   13 /* only if that member is in the new terms */
#define UNJOINED  14 /* and only while the reshare waits for members to join */
#ifndef OFF
#define OFF 0
#endif

typedef Node {
	byte follows;   /* the newest certificate held */
	byte certified; /* mask of attempts */
	byte shares[5]; /* by attempt, the epochs held */
	byte unstored;  /* mask of attempts whose shares are in memory only */
	byte staged;    /* mask of reshares whose retired epoch has its own file */
	bool destroyed; /* epoch 1 */
	byte archived;  /* 1 + the attempt that made its archived share, or 0 */
	bool recalled;
	byte joined;    /* mask of reshares that it has joined, and neither certified nor aborted */
	byte overtaken; /* mask of reshares that a destroy statement has made it abort */
	bool heard      /* the destroy statement of the other one of nodes 0 and 1 */
};
Node node[3];
byte base[5], epochs[5];
bool collides[5]; /* the reshare has the attempt number of epoch 1 */

#define me node[_pid]
#define has(mask, a) (((mask) >> (a)) & 1)
#define partner(a) ((a) == 4 -> 2 : 1)
#define member(n, a) ((n) == 0 || (n) == partner(a))
#define complete(a) has(node[0].certified & node[partner(a)].certified, a)
#define newest (complete(4) -> 4 : (complete(3) -> 3 : (complete(2) -> 2 : complete(1))))
#define held(n, a) (node[n].shares[a] | ((a) < 3 -> node[n].shares[0] : 0))
#define kept (node[0].destroyed || node[1].destroyed || node[2].destroyed -> 2 : 3)
#define live ((complete(1) || complete(2) -> 3 : 1) & kept)
#define due(a) (((a) < 3 -> 1 | epochs[a] : epochs[a]) & kept)
#define serves(n) (!member(n, node[n].follows) || (due(node[n].follows) & ~held(n, node[n].follows)) == 0)
#define returned(n) (node[n].destroyed && (held(n, node[n].follows) & 1))

#define dealable(a) (held(_pid, base[a]) | (OFF == RECALL_APART && me.recalled))
#define unsettled ((me.follows < 3 && (me.shares[3] & 1)) || (me.follows < 4 && (me.shares[4] & 1)))
#define fit(m, n) (!node[m].archived || !node[n].archived || node[m].archived == node[n].archived)

/* These are for nodes 0 and 1, which hold epoch 1 before a reshare. The fellow is the other honest member. */
#define fellow(n, a) ((n) == 0 -> partner(a) : 0)
#define began(n, a) has(node[n].joined | node[n].certified, a)
#define waits(n, a) (has(node[n].joined, a) && epochs[a] == 3)
#define doomed(n, a) (node[fellow(n, a)].destroyed && !began(fellow(n, a), a))
#define stuck(n, a) (waits(n, a) && doomed(n, a) && node[n].heard && member(1 - (n), a))
#define spoiled(n, a) (has(node[n].overtaken, a) && !doomed(n, a))
#define counts(a) (me.heard && epochs[a] == 3 && (OFF == STAYING || member(1 - _pid, a)))

hidden byte k, no_epoch_lost, one_key_per_epoch, destroyed_stays_gone, archives_fit, nobody_waits_in_vain, only_doomed_aborted;

#define mayRotate (me.follows == 0 && (OFF == ONE_KEY || !(me.certified & 6)) && (OFF == EXCLUSIVE || !(me.certified & 24)))
#define mayDeal(a) (me.follows == base[a] && (me.certified >> a) == 0 && \
	(OFF == EXCLUSIVE || base[a] > 0 || !(me.certified & 6)) && \
	(OFF == HIGHER_NUMBER || !collides[a]) && \
	(OFF == EXACT_EPOCHS -> (epochs[a] & ~dealable(a)) == 0 : epochs[a] == dealable(a)))

inline act(a) {
	if
	:: d_step { /* certify */
		member(_pid, a) && !has(me.certified | me.overtaken, a) && epochs[a] && (a < 3 -> mayRotate : _pid == 2 || mayDeal(a));
		me.certified = me.certified | 1 << a;
		me.joined = me.joined & ~(1 << a);
		me.shares[a] = epochs[a];
		me.unstored = me.unstored | (OFF == STORE_FIRST) << a
	}
	:: d_step { /* abort; before certifying, that is the same as never certifying */
		has(me.certified, a) && me.follows < a;
		me.shares[a] = (OFF == KEEP_ON_ABORT -> 0 : me.shares[a])
	}
	:: d_step { /* write the retired epoch's new file */
		complete(a) && member(_pid, a) && epochs[a] == 3 && me.follows <= a;
		me.staged = me.staged | 1 << a;
		me.shares[0] = (collides[a] -> 0 : me.shares[0])
	}
	:: d_step { /* store the certificate */
		complete(a) && me.follows < a && (_pid < 2 || a == 4) &&
			(OFF == RETIRED_FIRST || !member(_pid, a) || epochs[a] != 3 || has(me.staged, a));
		me.follows = a
	}
	:: d_step { /* erase the files of an older attempt */
		me.follows >= 3 && me.follows >= a || OFF == ERASE_LAST && (me.staged >> a);
		me.shares[a - 1] = 0
	}
	:: d_step { /* crash; a complete file has the active epoch only */
		has(me.unstored, a) || me.follows == a && epochs[a] == 3 && !has(me.staged, a);
		me.shares[a] = (has(me.unstored, a) -> 0 : me.shares[a] & 2)
	}
	fi
}

/* Certifying needs no join in the model, which only adds behaviors. */
inline join(a) {
	d_step {
		_pid < 2 && member(_pid, a) && epochs[a] == 3 && !began(_pid, a) && mayDeal(a) && !counts(a);
		me.joined = me.joined | 1 << a
	}
}

inline overtake(a) {
	if
	:: OFF != OVERTAKEN && waits(_pid, a) && counts(a) && (OFF == UNJOINED || !began(fellow(_pid, a), a)) ->
		me.joined = me.joined & ~(1 << a);
		me.overtaken = me.overtaken | 1 << a
	:: else -> skip
	fi
}

inline destroy() {
	me.destroyed = true;
	for (k : 0 .. 4) {
		me.shares[k] = (OFF == DESTROY_ALL && k > me.follows -> me.shares[k] : me.shares[k] & 2)
	}
	skip
}

active [3] proctype honest() {
	epochs[0];
end:	do
	:: act(1)
	:: act(2)
	:: act(3)
	:: act(4)
	:: join(3)
	:: join(4)
	:: d_step { /* a destroy statement arrives */
		_pid < 2 && !me.heard && node[1 - _pid].destroyed;
		me.heard = true;
		overtake(3);
		overtake(4)
	}
	:: d_step { /* the operator destroys epoch 1 without a backup; a reshare that the node has only joined postpones that */
		held(_pid, me.follows) == 3 && !me.joined;
		destroy()
	}
	:: d_step { /* or archives it first */
		held(_pid, me.follows) == 3 && !me.joined && (OFF == ARCHIVE_SETTLED || !unsettled);
		me.archived = 1 + (me.follows < 3 -> 0 : me.follows);
		destroy()
	}
	:: d_step { /* a recall begins or ends */
		me.archived;
		me.recalled = !me.recalled
	}
	od
}

/* A proposal lists the active epoch of its base, with or without the one before. */
inline propose(a) {
	if
	:: base[a] = 0
	:: base[a] = 1
	:: base[a] = 2
	:: a == 4 -> base[a] = 3
	fi;
	if
	:: epochs[base[a]] == 1 -> epochs[a] = 1
	:: epochs[base[a]] > 1 -> epochs[a] = 2
	:: epochs[base[a]] > 1 -> epochs[a] = 3
	:: epochs[base[a]] > 1 && base[a] < 3 -> epochs[a] = 3; collides[a] = true
	fi
}

active proctype byzantine() {
	atomic {
		node[0].shares[0] = 1; node[1].shares[0] = 1;
		epochs[0] = 1; epochs[1] = 2; epochs[2] = 2;
		propose(3);
		propose(4)
	}
}

active proctype invariants() {
end:	do
	:: d_step {
		epochs[0];
		k = newest;
		no_epoch_lost = (live & ~(held(0, k) & held(partner(k), k))) == 0 && serves(0) && serves(1) && serves(2);
		one_key_per_epoch = !(complete(1) && complete(2));
		destroyed_stays_gone = !(returned(0) || returned(1) || returned(2));
		archives_fit = fit(0, partner(k));
		nobody_waits_in_vain = !(stuck(0, 3) || stuck(1, 3) || stuck(0, 4));
		only_doomed_aborted = !(spoiled(0, 3) || spoiled(1, 3) || spoiled(0, 4));
		assert(no_epoch_lost);
		assert(one_key_per_epoch);
		assert(destroyed_stays_gone);
		assert(archives_fit);
		assert(nobody_waits_in_vain);
		assert(only_doomed_aborted)
	}
	od
}
