/*
 * Three nodes, and copies of two of them that are taken and started at any step. README.md says how
 * to check it and what it covers. The rules are D1 to D3 of ../PROTOCOL.md.
 *
 * Directories 0 to 2 are the originals, and 3 and 4 the copies of 0 and 1. A write is one step: two
 * directories of different nodes admit each other, take the log of the higher ballot, and vote for
 * one more value. Each step may follow a power cut, so a directory knows only what is on its disk.
 */

#ifndef WRITES
#define WRITES 4 /* at most 7 */
#endif
#ifndef STARTS
#define STARTS 3 /* those of the copies included; at most 4 */
#endif

#define DIRS 5
#define has(set, i) ((set) >> (i) & 1)
#define node(d) ((d) % 3)
#define isCopy(d) ((d) >= 3)

/* A position is a run and a count. The runs are random: any unused one that is higher will do. */
#define RUN 8
#define runOf(position) ((position) / RUN)

typedef Directory {
	bool exists;
	byte ballot;
	byte log;              /* the set of the writes in its state */
	byte next;             /* in which its next vote will be */
	byte tip;              /* the position of its last vote */
	byte last[STARTS + 1]; /* by run: its last position there; 0: skipped */
	byte heard[3];         /* by node: the position of the last vote that it has heard */
	byte runs[3];          /* by node: the set of the runs of which it has heard a vote */

	/* No rule reads these. */
	byte votes;            /* the set of the writes for which it has voted */
	byte witnessed[3];     /* by node: the set of the writes whose vote it has heard */
}

Directory dir[DIRS];
byte usedRuns = 1, starts, writes;
byte real;  /* the set of the writes for which an original has voted */
bool outside; /* an original has admitted a copy of which it had no evidence */

hidden byte n, taken; /* only inside a step */

#if defined(ADMIT_ALL)
#define contains(d, position) true
#elif defined(COUNTER)
#define contains(d, position) ((position) <= dir[d].tip)
#else
#define contains(d, position) ((position) <= dir[d].last[runOf(position)])
#endif

#define admits(a, b) contains(b, dir[a].heard[node(b)])

#ifdef COPY_DECIDES
#define agree(a, b) admits(b, a) /* a is the original, if either is one */
#else
#define agree(a, b) (admits(a, b) && admits(b, a))
#endif

#ifdef ANY_REJOINS
#define mayRejoin(a, b) true
#else
#define mayRejoin(a, b) has(dir[a].runs[node(b)], runOf(dir[b].tip))
#endif

#define lacks(d, set) (((set) & ~dir[d].votes) != 0)
#define isPair(a, b) (a < b && node(a) != node(b) && dir[a].exists && dir[b].exists)

inline hear(a, b) {
	dir[a].heard[node(b)] = dir[b].tip;
	dir[a].runs[node(b)] = dir[a].runs[node(b)] | 1 << runOf(dir[b].tip);
	dir[a].witnessed[node(b)] = dir[a].witnessed[node(b)] | 1 << writes
}

inline vote(d) {
	dir[d].log = taken | 1 << writes;
	dir[d].ballot = n;
	dir[d].votes = dir[d].votes | 1 << writes;
	dir[d].tip = (runOf(dir[d].tip) == dir[d].next -> dir[d].tip + 1 : dir[d].next * RUN + 1);
	dir[d].last[dir[d].next] = dir[d].tip
}

/* c is the original of the third node, which may hear the votes of two originals. */
inline write(a, b, c) {
	taken = (dir[a].ballot > dir[b].ballot || dir[a].ballot == dir[b].ballot &&
		dir[a].log > dir[b].log -> dir[a].log : dir[b].log);
	n = (dir[a].ballot > dir[b].ballot -> dir[a].ballot : dir[b].ballot) + 1;
	if
	:: !isCopy(a) && isCopy(b) && !lacks(b, dir[a].witnessed[node(b)]) -> outside = true
	:: else -> skip
	fi;
	if
	:: !isCopy(a) && !outside ->
		assert(taken == real); /* no write is lost, and none of the copies gets in */
		real = taken | 1 << writes
	:: else -> skip
	fi;
	vote(a); vote(b); hear(a, b); hear(b, a);
	if
	:: c < 3 -> hear(c, a); hear(c, b)
	:: else -> skip
	fi;
	writes++
}

inline start(d, r) {
	starts++;
#ifdef NO_SKIP
	skip
#else
	dir[d].next = r;
	usedRuns = usedRuns | 1 << r
#endif
}

inline copy(d) {
	dir[d].exists = true;
	dir[d].ballot = dir[d - 3].ballot;
	dir[d].log = dir[d - 3].log;
	dir[d].next = dir[d - 3].next;
	dir[d].tip = dir[d - 3].tip;
	dir[d].votes = dir[d - 3].votes;
	for (n : 0 .. STARTS) { dir[d].last[n] = dir[d - 3].last[n] }
	for (n : 0 .. 2) {
		dir[d].heard[n] = dir[d - 3].heard[n];
		dir[d].runs[n] = dir[d - 3].runs[n];
		dir[d].witnessed[n] = dir[d - 3].witnessed[n]
	}
}

/* An original refuses no original, and lets no copy with writes of other copies rejoin. */
inline judge(a, b) {
	assert(isCopy(b));
	assert(!mayRejoin(a, b) || (dir[b].log & ~real) == 0);
#ifdef NEVER_DONE
	assert(dir[b].tip < dir[a].heard[node(b)])
#endif
}

#define mayWrite(a, b) (!outside && writes < WRITES && isPair(a, b) && agree(a, b))
#define onWrite(a, b, c) d_step { mayWrite(a, b) -> write(a, b, c) }
#define onRefusal(a, b) \
	d_step { !outside && dir[b].exists && !admits(a, b) -> judge(a, b) }

#define mayStart(d, r) (!outside && starts < STARTS && r <= STARTS && !has(usedRuns, r) && \
	r > dir[(dir[d].exists -> d : node(d))].next)
#define onStart(d, r) d_step { mayStart(d, r) -> \
	if :: !dir[d].exists -> copy(d) :: else -> skip fi; start(d, r) }

proctype Node(byte d) {
end:	do
	:: onStart(d, 1)
	:: onStart(d, 2)
	:: onStart(d, 3)
	:: onStart(d, 4)
	:: onWrite(d, 1, DIRS)
	:: onWrite(d, 2, DIRS)
	:: onWrite(d, 3, DIRS)
	:: onWrite(d, 4, DIRS)
	:: onWrite(d, 1, 2 - d)
	:: onWrite(d, 2, 1 - d)
	:: onRefusal((node(d) + 1) % 3, d)
	:: onRefusal((node(d) + 2) % 3, d)
	od
}

init {
	byte i;
	atomic {
		for (i : 0 .. DIRS - 1) { dir[i].exists = !isCopy(i); run Node(i) }
		i = 0
	}
}
