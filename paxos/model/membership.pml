/*
 * Agreement of wirepaxos while the membership changes, with 2 proposers and up to 5 acceptors.
 * README.md says how to check it and what it covers. The rules named here are those of
 * ../PROTOCOL.md: M1 to M9 of "Membership", the others of "What is promised".
 *
 * All instances obey the same rules. So the model watches one of them, any one of the log, and has
 * proposals and votes for that one only. The others are chosen in their order, at any time, and
 * each may hold a change. That includes all that their own votes could bring about.
 *
 * The network is the set of all messages that were ever sent, as in paxos.pml. The texts that are
 * printed tell a trail as a story; a search does not print them.
 */

#ifndef BALLOTS
#define BALLOTS 2 /* 1, 3 are of proposer 0; 2 of proposer 1 */
#endif
#ifndef EPOCHS
#define EPOCHS 2
#endif
#ifndef DISTANCE
#define DISTANCE 1
#endif
#ifndef WINDOW
#define WINDOW DISTANCE
#endif
#ifndef INSTANCES
#define INSTANCES (DISTANCE + 1)
#endif

#define PROPOSERS 2
#define ACCEPTORS (EPOCHS + 2)
#define owner(b) (((b) - 1) % PROPOSERS)
#define has(set, a) ((set) >> (a) & 1)

/*
 * An acceptor is one memory with one seat. The members of epoch e are acceptors e-1, e and e+1:
 * each change replaces one. So a quorum of epoch 1 need not meet one of epoch 2. Acceptor 3 is a
 * new machine, or the node of acceptor 0 that came back without its memory; 4 likewise for 1.
 */
#ifdef IGNORE_SEAT
#define members(e, set) ((set) | (set) >> 3) /* by node */
#else
#define members(e, set) ((set) >> (e) - 1) /* M4 */
#endif
#define three(set) (has(set, 0) + has(set, 1) + has(set, 2))
#define quorum(e, set) (three(members(e, set)) >= 2)

/* The log. */
byte watched;          /* the instance with votes */
byte delivered;        /* the delivered watermark of the fastest learner */
#ifdef ONE_LEARNER
#define low delivered
#else
byte low;              /* that of the slowest learner: the low watermark that leaders tell */
#endif
byte epoch = 1;        /* the latest */
byte from[EPOCHS + 1]; /* the instance from which an epoch holds */

/* Proposers. An attempt begins without any knowledge, because the proposer may have restarted. */
byte ballot[PROPOSERS];  /* of the latest attempt; 0 none yet */
byte known[PROPOSERS];   /* the latest epoch that it knows; 0: it has nothing to propose */
byte lowOf[PROPOSERS];   /* its low watermark */
byte promise[PROPOSERS]; /* the set of acceptors whose promise it has */
byte led[PROPOSERS];     /* the epoch that it knew when it had enough promises; 0 not yet */
bool retired[PROPOSERS]; /* it leads without the voters of the epoch before (M9) */

/* Acceptors. */
byte promised[ACCEPTORS]; /* the highest ballot promised */

/* Accepts and votes for the watched instance. A value is the first ballot that proposed it. */
byte value[BALLOTS + 1]; /* that the ballot proposed; 0 none */
byte vote[BALLOTS + 1];  /* the set of acceptors that voted for it */
byte chosen;             /* the value that a quorum of the instance's membership accepted; 0 none */

hidden byte b, e; /* only inside a step */

/* ---- Learners ---- */

#ifdef HOLDS_AT_ONCE
#define DELAY 1
#else
#define DELAY DISTANCE /* M1 */
#endif

/* Counts the votes for the watched instance, once all changes that matter for it are delivered. */
inline count() {
	if
	:: delivered + DELAY > watched ->
		e = epoch;
		do
		:: from[e] > watched -> e--
		:: else -> break
		od;
		b = 1;
		do
		:: b <= BALLOTS && quorum(e, vote[b]) ->
			assert(chosen == 0 || chosen == value[b]); /* agreement */
			chosen = value[b];
			b++
		:: b <= BALLOTS && !quorum(e, vote[b]) -> b++
		:: else -> break
		od;
		b = 0; e = 0
	:: else -> skip
	fi
}

/* Whether the next change may be chosen now. M7 implies the last clause of M1. */
#ifdef CHANGE_TOO_SOON
#define mayFollow true
#else
#ifdef CHANGE_UNAWAITED
#define mayFollow (delivered >= from[epoch]) /* M1 */
#else
#define mayFollow (low >= from[epoch]) /* M7 */
#endif
#endif

/* M8: the instances between a change and its effect need no votes. Before level 9 they do. */
#ifdef EMPTY_TAIL
#define isEmpty (delivered < from[epoch])
#else
#define isEmpty false
#endif

#ifdef OLD_GONE
/* Acceptors 0 and 1 fail for good when the first change is delivered. Epoch 2 keeps a quorum. */
#define isGone(a) (epoch > 1 && a < 2)
#define mayBeChosen (epoch == 1 || delivered >= from[2])
/* Not a rule: an instance of epoch 2 is delivered all the same. */
#define done (epoch > 1 && from[2] <= watched && delivered > watched)
#else
#define isGone(a) false
#define mayBeChosen true
/* Not a rule: a later ballot gets the value of ballot 1 chosen by the last membership. */
#define done (from[EPOCHS] > 0 && from[EPOCHS] <= watched && value[BALLOTS] == 1 && \
	quorum(EPOCHS, vote[BALLOTS]))
#endif

#define isNextChosen (delivered < INSTANCES && (delivered == watched -> chosen > 0 : mayBeChosen))

proctype Learners() {
end:	do
	:: d_step {
		isNextChosen || (isEmpty && delivered < INSTANCES) ->
		printf("instance %d is delivered\n", delivered);
		delivered++;
		count()
	}
	:: d_step {
		isNextChosen && !isEmpty && epoch < EPOCHS && mayFollow ->
		epoch++;
		from[epoch] = delivered + DELAY;
		printf("instance %d is delivered, and epoch %d holds from %d on\n",
			delivered, epoch, from[epoch]);
		delivered++;
		count()
	}
#ifndef ONE_LEARNER
	:: d_step { low < delivered -> low++; printf("the slowest learner has all below %d\n", low) }
#endif
#ifdef NEVER_DONE
	:: done -> assert(false)
#endif
	od
}

/* ---- Proposer ---- */

inline rest(p) { known[p] = 0; lowOf[p] = 0; promise[p] = 0; led[p] = 0; retired[p] = 0 }

inline begin(p, b) {
	rest(p);
	ballot[p] = b;
	known[p] = 1;
	printf("proposer %d begins ballot %d\n", p, ballot[p])
}

/* A proposer whose low watermark is above the watched instance proposes nothing there (L2). */
inline takeLow(p, w) {
	lowOf[p] = w;
	printf("proposer %d takes %d as its low watermark\n", p, lowOf[p]);
	assert(lowOf[p] <= low); /* else acceptors would trim what some learner needs */
	if
	:: lowOf[p] > watched -> rest(p)
	:: else -> skip
	fi
}

/*
 * M3. The sender of low watermark w knows all changes below w, and names the latest epoch that it
 * knows. So a receiver that takes w knows these changes too.
 */
#define isLatest(p) (known[p] == epoch)
#ifdef LOW_ALONE
#define mayTake(p, w) true
#else
#ifdef LOW_BY_MEMBERSHIP
#define mayTake(p, w) (isLatest(p) || from[known[p] + 1] > (w))
#else
#define mayTake(p, w) (isLatest(p) || from[known[p] + 1] - DELAY >= (w))
#endif
#endif

/* M3. Members of epoch k names this membership and the one before, which holds since since(k). */
#ifdef IGNORE_SINCE
#define since(k) 0
#else
#define since(k) from[(k) - 1]
#endif
inline learn(p, k) {
	known[p] = k;
	printf("proposer %d learns epoch %d\n", p, k);
	if
	:: since(k) > lowOf[p] -> takeLow(p, since(k))
	:: else -> skip
	fi
}
#define onMembers(k) d_step { known[p] > 0 && known[p] < k && k <= epoch -> learn(p, k) }

/* The epoch of instance i, for a proposer that knows Members of epoch k. */
#ifdef COUNT_NEWCOMER
#define epochOf(i, k) (k)
#else
#define epochOf(i, k) ((i) >= from[k] -> (k) : (k) - 1)
#endif

/* M5: a quorum of each membership that holds at or above the low watermark has promised. */
#define isPromised(p) (quorum(known[p], promise[p]) && \
	quorum(epochOf(lowOf[p], known[p]), promise[p]))

/* M9: the new quorum is enough for a proposer whose own learner has reached its first instance. */
#ifdef EMPTY_TAIL
#define mayRetire(p) (delivered >= from[known[p]] && quorum(known[p], promise[p]))
#else
#define mayRetire(p) false
#endif
#ifdef RETIRED_PROPOSES
#define askedOf(p) (retired[p] -> led[p] : epochOf(watched, led[p]))
#define isCovered(p) true
#else
#define askedOf(p) epochOf(watched, led[p])
#define isCovered(p) (!retired[p] || watched >= from[led[p]])
#endif

#ifdef KEEP_LEADING
#define leads(p) (led[p] > 0)
#else
#define leads(p) (led[p] > 0 && led[p] == known[p])
#endif

/* L2: a quorum reports ballot r as the highest one; 0: it reports none. Each quorum is tried. */
#define votesAt(b, r, end) ((r) < (b) && (b) < (end) -> vote[b] : 0)
#define votesAbove(r, end) (votesAt(1, r, end) | votesAt(2, r, end))
#define isReported(p, r) (r < ballot[p] && (r == 0 || (vote[r] & promise[p])) && \
	quorum(askedOf(p), promise[p] & ~votesAbove(r, ballot[p])))
#define isInWindow(p) (watched < lowOf[p] + WINDOW) /* L3 */

#define onReport(r) d_step { \
	leads(p) && isCovered(p) && isInWindow(p) && isReported(p, r) -> \
	value[ballot[p]] = (r == 0 -> ballot[p] : value[r]); \
	printf("proposer %d proposes value %d at %d\n", p, value[ballot[p]], watched); \
	rest(p) }

proctype Proposer(byte p) {
end:	do
	:: d_step { ballot[p] == 0 -> begin(p, p + 1) }
#if BALLOTS > 2
	:: d_step { ballot[p] == 1 -> begin(p, 3) }
#endif
	:: d_step {
		known[p] > 0 && lowOf[p] < low && mayTake(p, lowOf[p] + 1) ->
		takeLow(p, lowOf[p] + 1)
	}
#ifdef FIRST_AS_LOW
	/* A newcomer tells the first instance of its membership as its low watermark. */
	:: d_step { known[p] > 1 && lowOf[p] < from[known[p]] -> takeLow(p, from[known[p]]) }
#endif
	:: onMembers(2)
#if EPOCHS > 2
	:: onMembers(3)
#endif
	:: d_step {
		known[p] > 0 && led[p] != known[p] && isPromised(p) ->
		led[p] = known[p];
		retired[p] = false;
		printf("proposer %d leads, and knows epoch %d\n", p, known[p])
	}
	:: d_step {
		known[p] > 1 && led[p] != known[p] && !isPromised(p) && mayRetire(p) ->
		led[p] = known[p];
		retired[p] = true;
		printf("proposer %d leads by the voters of epoch %d alone\n", p, known[p])
	}
	:: onReport(0)
	:: onReport(1)
#if BALLOTS > 2
	:: onReport(2)
#endif
	od
}

/* ---- Acceptor ---- */

/* M6: a newcomer speaks once a membership names it. */
#define hasSeat(a) (a <= epoch + 1)
#ifdef IGNORE_SEAT
/* One node has one memory at a time. */
#define isAlive(a) (a != 0 || promised[3] == 0)
#else
#define isAlive(a) true
#endif
#define mayAnswer(a, b) (hasSeat(a) && isAlive(a) && !isGone(a) && b >= promised[a])

/*
 * An acceptor that trimmed the watched instance (P5) is silent here. It does not vote there, and
 * its promise has a higher low watermark. A proposer takes that and is past the instance, or it
 * ignores the whole promise (M3).
 */
#ifdef COUNT_TRIMMED
byte trimmed; /* the set of these acceptors */
#define mayVote(a) (!has(trimmed, a))
#else
#define mayVote(a) true
#endif

/* P1 and P3. Its report is read from the votes: those that come later are at higher ballots. */
#define isAwaited(b) (ballot[owner(b)] == b && known[owner(b)] > 0 && \
	led[owner(b)] != known[owner(b)])
#define onPrepare(b) d_step { \
	mayAnswer(a, b) && isAwaited(b) && !has(promise[owner(b)], a) -> \
	promised[a] = b; \
	promise[owner(b)] = promise[owner(b)] | 1 << a; \
	printf("acceptor %d promises ballot %d\n", a, b) }

/* P2. */
#define onAccept(b) d_step { \
	mayAnswer(a, b) && mayVote(a) && value[b] > 0 && !has(vote[b], a) -> \
	promised[a] = b; \
	vote[b] = vote[b] | 1 << a; \
	printf("acceptor %d votes for value %d at ballot %d\n", a, value[b], b); \
	count() }

proctype Acceptor(byte a) {
end:	do
	:: onPrepare(1)
	:: onPrepare(2)
	:: onAccept(1)
	:: onAccept(2)
#if BALLOTS > 2
	:: onPrepare(3)
	:: onAccept(3)
#endif
#ifdef COUNT_TRIMMED
	:: d_step {
		/* A promise that was sent before still reports the vote. */
		low > watched && !has(trimmed | promise[0] | promise[1], a) ->
		trimmed = trimmed | 1 << a;
		vote[1] = vote[1] & ~(1 << a); /* ballot 2 asks for no other votes */
		printf("acceptor %d trims %d\n", a, watched)
	}
#endif
	od
}

init {
	atomic {
		select(watched : 0 .. INSTANCES - 1);
		run Learners();
		run Proposer(0);
		run Proposer(1);
		run Acceptor(0);
		run Acceptor(1);
		run Acceptor(2);
		run Acceptor(3);
#if EPOCHS > 2
		run Acceptor(4)
#endif
	}
}
