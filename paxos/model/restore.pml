/*
 * Agreement in one instance while a minority of the acceptors is restored from backups. README.md
 * says how to check it and what it covers. The rule is W6 of ../PROTOCOL.md.
 *
 * Each ballot has a proposer of its own, which may sleep for any time. The network is the set of
 * all messages that were ever sent, as in paxos.pml. A value is the number of the ballot that was
 * free to choose it.
 */

#ifndef ACCEPTORS
#define ACCEPTORS 3 /* at most 5 */
#endif
#ifndef BALLOTS
#define BALLOTS 3 /* 2 or 3 */
#endif

#define QUORUM (ACCEPTORS / 2 + 1)
#define has(set, a) ((set) >> (a) & 1)
#define size(set) (has(set, 0) + has(set, 1) + has(set, 2) + has(set, 3) + has(set, 4))

/* Acceptors. */
byte promised[ACCEPTORS];
byte voted[ACCEPTORS];    /* the ballot of its last vote; 0 none */
byte restored;            /* the set of those whose log is behind a recorded position */
byte prepared[ACCEPTORS]; /* the last ballot that it has promised since its restore */
byte stale[ACCEPTORS];    /* the set of ballots that had begun before that */

/* Proposers, by ballot. */
byte begun;                   /* the set of those that have sent Prepare */
byte answers[BALLOTS + 1];    /* the set of acceptors whose promise it has */
byte rolledBack[BALLOTS + 1]; /* those of them that have set the flag */
byte best[BALLOTS + 1];       /* the highest ballot that they have reported */
bool ended[BALLOTS + 1];      /* it has restarted in phase 1 */
byte proposed[BALLOTS + 1];   /* 0: it does not lead yet */
byte accepted[BALLOTS + 1];   /* the set of acceptors that have voted for it */

byte chosen; /* 0: no quorum has accepted one ballot */

hidden byte n; /* only inside a step */

/* ---- Proposer ---- */

#define missing(b) (ACCEPTORS - size(answers[b]))

#if defined(COUNT_RESTORED)
#define mayHide(b) false
#elif defined(ONE_MORE)
#define mayHide(b) (rolledBack[b] != 0 && missing(b) > 0 && missing(b) + 1 >= QUORUM)
#else
#define mayHide(b) (missing(b) > 0 && missing(b) + size(rolledBack[b]) >= QUORUM)
#endif

#define inPhase1(b) (proposed[b] == 0 && !ended[b])

inline forgetPromises(b) { answers[b] = 0; rolledBack[b] = 0; best[b] = 0 }

proctype Proposer(byte b) {
	begun = begun | 1 << b;
end:	d_step {
		inPhase1(b) && size(answers[b]) >= QUORUM && !mayHide(b) ->
		proposed[b] = (best[b] > 0 -> proposed[best[b]] : b);
#ifdef NEVER_DONE
		assert(!(chosen != 0 && best[b] > 0 && rolledBack[b] != 0));
#endif
		forgetPromises(b)
	}
}

/* ---- Acceptor ---- */

inline promise(b) {
	promised[k] = b;
	prepared[k] = (has(restored, k) -> b : 0);
	if
	:: inPhase1(b) ->
		answers[b] = answers[b] | 1 << k;
		rolledBack[b] = rolledBack[b] | restored & 1 << k;
		best[b] = (voted[k] > best[b] && voted[k] < b -> voted[k] : best[b])
	:: else -> skip
	fi
}

#ifdef ANY_PREPARE
#define mayPromise(b) (has(begun, b) && b >= promised[k])
#else
#define mayPromise(b) (has(begun, b) && b >= promised[k] && !has(stale[k], b))
#endif

#ifdef ANY_LEADER
#define mayAccept(b) (proposed[b] > 0 && b >= promised[k])
#else
#define mayAccept(b) (proposed[b] > 0 && b >= promised[k] && (!has(restored, k) || b == prepared[k]))
#endif

inline accept(b) {
	promised[k] = b;
	voted[k] = b;
	accepted[b] = accepted[b] | 1 << k;
	if
	:: size(accepted[b]) >= QUORUM ->
		assert(chosen == 0 || chosen == proposed[b]); /* agreement */
		chosen = proposed[b]
	:: else -> skip
	fi
}

/*
 * The backup has an earlier vote b, or none, and a promise p. A proposer that still waits with a
 * promise of this acceptor would take its vote by W5, so here all of those have restarted.
 */
#define mayRestore(b, p) (size(restored | 1 << k) < QUORUM && p <= promised[k] && \
	(b == 0 || has(accepted[b], k)) && (b != voted[k] || p != promised[k]))

inline restore(b, p) {
	voted[k] = b; promised[k] = p; prepared[k] = 0; stale[k] = begun;
	restored = restored | 1 << k;
	for (n : 1 .. BALLOTS) {
		if
		:: has(answers[n], k) -> ended[n] = true; forgetPromises(n)
		:: else -> skip
		fi
	}
	n = 0
}

#define onPrepare(b) d_step { mayPromise(b) -> promise(b) }
#define onAccept(b) d_step { mayAccept(b) -> accept(b) }
#define onRestore(b, p) d_step { mayRestore(b, p) -> restore(b, p) }

proctype Acceptor(byte k) {
end:	do
	:: onPrepare(1)
	:: onPrepare(2)
	:: onAccept(1)
	:: onAccept(2)
	:: onRestore(0, 0)
	:: onRestore(0, 1)
	:: onRestore(0, 2)
	:: onRestore(1, 1)
	:: onRestore(1, 2)
#if BALLOTS > 2
	:: onPrepare(3)
	:: onAccept(3)
	:: onRestore(0, 3)
	:: onRestore(1, 3)
	:: onRestore(2, 2)
	:: onRestore(2, 3)
#endif
	od
}

init {
	byte i;
	atomic {
		for (i : 1 .. BALLOTS) { run Proposer(i) }
		for (i : 0 .. ACCEPTORS - 1) { run Acceptor(i) }
		i = 0
	}
}
