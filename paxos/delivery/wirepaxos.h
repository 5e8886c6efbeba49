/*
 * Reads the log of a wirepaxos learner of this host, and submits values. The learner runs with
 * --ring NAME. A replica with Config.Events publishes its service's events in such a log too, which
 * takes no submissions. For C11 and C++11 on 64-bit Linux; there is nothing to link.
 *
 *	wirepaxos *log = wirepaxos_open("NAME", WIREPAXOS_OLDEST);
 *	wirepaxos_value v;
 *	for (;;) {
 *		switch (wirepaxos_next(log, &v)) {
 *		case WIREPAXOS_VALUE: use(v.data, v.length); break;
 *		case WIREPAXOS_NONE:  wirepaxos_wait(log, -1); break;
 *		case WIREPAXOS_LOST:  complain(v.lost); break;
 *		case WIREPAXOS_ENDED: return;
 *		}
 *	}
 *
 * A handle belongs to one thread; others may open the log again. LAYOUT.md describes the file.
 */
#ifndef WIREPAXOS_H
#define WIREPAXOS_H

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#ifdef __cplusplus
#include <atomic>
#define WIREPAXOS_STD(name) std::name
typedef std::atomic<uint32_t> wirepaxos_u32;
typedef std::atomic<uint64_t> wirepaxos_u64;
#else
#include <stdatomic.h>
#define WIREPAXOS_STD(name) name
typedef _Atomic uint32_t wirepaxos_u32;
typedef _Atomic uint64_t wirepaxos_u64;
extern long syscall(long number, ...); /* -std=c11 hides it */
#endif

/* The header of release 0.11.0 has no wirepaxos_expect. */
#define WIREPAXOS_HAS_EXPECT 1

/* Where to begin, besides a position. */
#define WIREPAXOS_OLDEST UINT64_MAX       /* with the oldest value that is there */
#define WIREPAXOS_NEWEST (UINT64_MAX - 1) /* with the next one that comes */

/* What wirepaxos_next returns. */
enum {
	WIREPAXOS_NONE,  /* nothing new: ask again, or wait */
	WIREPAXOS_VALUE, /* v has the next value */
	WIREPAXOS_LOST,  /* v.lost values were overwritten, or missed by the learner; go on */
	WIREPAXOS_ENDED, /* nothing follows here: open the log again, and expect the history */
	/* Only after wirepaxos_expect: the log does not continue what the reader has. Start over. */
	WIREPAXOS_OTHER_HISTORY
};

/* What wirepaxos_submit returns. */
enum {
	WIREPAXOS_APPLIED = 1, /* the value is in the log */
	WIREPAXOS_NOT_APPLIED, /* it is not, and never will be: errno says why */
	WIREPAXOS_UNKNOWN      /* it may be, or may still get there */
};

typedef struct wirepaxos_value {
	uint64_t position; /* among all values, from 0 */
	uint64_t lost;     /* values before this position, with WIREPAXOS_LOST */
	uint64_t instance;
	uint64_t client; /* that submitted it, with the sequence and generation of its session */
	uint64_t sequence;
	uint32_t generation;
	uint32_t node;
	uint32_t length;
	const void *data; /* valid until the next call of wirepaxos_next */
} wirepaxos_value;

typedef struct wirepaxos {
	uint64_t position; /* of the next value; may be changed */
	char *memory;      /* read-only */
	char *shared;
	uint64_t shared_at, shared_size;
	uint64_t values, bytes;
	uint32_t trays, cells, largest;
	int file;
	char *tray; /* NULL: nothing was submitted yet */
	uint64_t *data;
	uint64_t history, proved; /* it has the positions below proved in that history; 0: in any */
	int expects;
} wirepaxos;

/* The rest is for this header. */

#define WIREPAXOS_MAX_VALUE 65536u
#define WIREPAXOS_HEADER 65536u
#define WIREPAXOS_SHARED_HEADER 512u

static inline wirepaxos_u32 *wirepaxos_at32(char *at) { return (wirepaxos_u32 *)(void *)at; }
static inline wirepaxos_u64 *wirepaxos_at64(char *at) { return (wirepaxos_u64 *)(void *)at; }

static inline uint32_t wirepaxos_get32(char *at)
{
	return WIREPAXOS_STD(atomic_load)(wirepaxos_at32(at));
}

static inline uint64_t wirepaxos_get64(char *at)
{
	return WIREPAXOS_STD(atomic_load)(wirepaxos_at64(at));
}

static inline void wirepaxos_set32(char *at, uint32_t value)
{
	WIREPAXOS_STD(atomic_store)(wirepaxos_at32(at), value);
}

static inline int wirepaxos_change(char *at, uint32_t from, uint32_t to)
{
	return WIREPAXOS_STD(atomic_compare_exchange_strong)(wirepaxos_at32(at), &from, to);
}

/* Sets *deadline to so many milliseconds from now. Returns NULL if there is none. */
static inline struct timespec *wirepaxos_deadline(struct timespec *deadline, int timeout_ms)
{
	if (timeout_ms < 0)
		return NULL;
	syscall(SYS_clock_gettime, 1 /* CLOCK_MONOTONIC */, deadline);
	deadline->tv_sec += timeout_ms / 1000;
	deadline->tv_nsec += timeout_ms % 1000 * 1000000L;
	if (deadline->tv_nsec >= 1000000000L) {
		deadline->tv_sec++;
		deadline->tv_nsec -= 1000000000L;
	}
	return deadline;
}

/* Returns whether no learner has the log open. */
static inline int wirepaxos_is_down(wirepaxos *log)
{
	struct flock lock;
	memset(&lock, 0, sizeof(lock));
	lock.l_type = F_WRLCK;
	lock.l_len = 1;
	return fcntl(log->file, 36 /* F_OFD_GETLK */, &lock) == 0 && lock.l_type == F_UNLCK;
}

/* Returns whether the learner has stopped cleanly, and has not started since. */
static inline int wirepaxos_is_stopped(wirepaxos *log)
{
	return wirepaxos_get32(log->memory + 428) == (uint32_t)wirepaxos_get64(log->memory + 384);
}

/* Ends a removed log whose learner is dead, and returns whether it did. */
static inline int wirepaxos_end_orphan(wirepaxos *log)
{
	const uint32_t ended = 1;
	struct stat st;
	return fstat(log->file, &st) == 0 && st.st_nlink == 0 && wirepaxos_is_down(log) &&
	       lseek(log->file, 392, SEEK_SET) == 392 && write(log->file, &ended, 4) == 4;
}

/* Sleeps until the bell rings, if it has the same beat. Returns 0 at the deadline. */
static inline int wirepaxos_sleep(wirepaxos *log, char *bell, uint32_t beat,
				  const struct timespec *deadline)
{
	for (;;) {
		struct timespec check;
		const struct timespec *until = wirepaxos_deadline(&check, 500);
		if (deadline != NULL && deadline->tv_sec <= check.tv_sec)
			until = deadline;
		if (syscall(SYS_futex, bell, 9 /* FUTEX_WAIT_BITSET */, beat, until, NULL, -1) == 0 ||
		    errno != ETIMEDOUT || wirepaxos_end_orphan(log))
			return 1;
		if (until == deadline)
			return 0;
	}
}

static inline void wirepaxos_ring(char *bell)
{
	if (wirepaxos_get32(bell + 4) == 0)
		return;
	wirepaxos_set32(bell + 4, 0);
	WIREPAXOS_STD(atomic_fetch_add)(wirepaxos_at32(bell), 1u);
	syscall(SYS_futex, bell, 1 /* FUTEX_WAKE */, INT32_MAX, NULL, NULL, 0);
}

static inline uint64_t wirepaxos_cell_size(const wirepaxos *log)
{
	return (16 + (uint64_t)log->largest + 63) & ~(uint64_t)63;
}

static inline uint64_t wirepaxos_tray_size(const wirepaxos *log)
{
	return 512 + log->cells * wirepaxos_cell_size(log);
}

/* Reads the form of the log from its header, and maps the rest. Returns 0 or an errno. */
static inline int wirepaxos_map(wirepaxos *log)
{
	struct stat st;
	void *part;
	char *form;
	if (fstat(log->file, &st) != 0)
		return errno;
	if (st.st_uid != geteuid() && st.st_uid != 0 && geteuid() != 0)
		return EACCES; /* anybody can plant a file in /dev/shm */
	if (st.st_size < (off_t)WIREPAXOS_HEADER)
		return st.st_size == 0 ? ENOENT : EPROTO;
	part = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_SHARED, log->file, 0);
	if (part == MAP_FAILED)
		return errno;
	log->memory = form = (char *)part;
	log->shared_size = (uint64_t)st.st_size;
	if (wirepaxos_get64(form) == 0)
		return ENOENT; /* its learner is making it */
	if (memcmp(form, "wpaxdlog", 8) != 0 || wirepaxos_get32(form + 8) != 1)
		return EPROTO;
	log->values = wirepaxos_get32(form + 12);
	log->bytes = wirepaxos_get64(form + 16);
	log->trays = wirepaxos_get32(form + 24);
	log->cells = wirepaxos_get32(form + 28);
	log->largest = wirepaxos_get32(form + 32);
	log->shared_at = wirepaxos_get64(form + 56);
	if (log->shared_at != WIREPAXOS_HEADER + 64 * log->values + log->bytes ||
	    log->shared_at + WIREPAXOS_SHARED_HEADER + log->trays * wirepaxos_tray_size(log) >
		    (uint64_t)st.st_size)
		return EPROTO;
	part = mmap(NULL, (size_t)(log->shared_size - log->shared_at), PROT_READ | PROT_WRITE,
		    MAP_SHARED, log->file, (off_t)log->shared_at);
	if (part == MAP_FAILED)
		return errno;
	log->shared = (char *)part;
	return 0;
}

/* Returns a number that changes with the table of runs, and when the learner has caught up. */
static inline uint64_t wirepaxos_revision(wirepaxos *log)
{
	return 2 * wirepaxos_get64(log->memory + 416) + wirepaxos_get32(log->memory + 424);
}

/* Returns the table of a revision: the number of runs, then each one's history and first position. */
static inline char *wirepaxos_runs(wirepaxos *log, uint64_t revision, uint64_t *count)
{
	char *table = log->memory + 2048 + revision / 2 % 2 * 2048;
	*count = wirepaxos_get64(table);
	if (*count > 64)
		*count = 64;
	return table + 8;
}

/* Returns the history that proves the positions below an end. */
static inline uint64_t wirepaxos_history_before(wirepaxos *log, uint64_t revision, uint64_t end)
{
	uint64_t count;
	char *runs = wirepaxos_runs(log, revision, &count);
	while (count-- > 0)
		if (wirepaxos_get64(runs + 16 * count + 8) < end)
			return wirepaxos_get64(runs + 16 * count);
	return wirepaxos_get64(log->memory + 400);
}

/*
 * Returns WIREPAXOS_VALUE if the log continues what the reader has, WIREPAXOS_OTHER_HISTORY if not,
 * and WIREPAXOS_NONE if that is not known yet.
 */
static inline int wirepaxos_judge(wirepaxos *log, uint64_t revision)
{
	uint64_t count, end = UINT64_MAX, base = wirepaxos_get64(log->memory + 400);
	char *runs = wirepaxos_runs(log, revision, &count);
	if (log->history == 0 || base == 0 || log->history == base)
		return WIREPAXOS_VALUE;
	while (count-- > 0) {
		if (wirepaxos_get64(runs + 16 * count) == log->history)
			return log->proved <= end ? WIREPAXOS_VALUE : WIREPAXOS_OTHER_HISTORY;
		end = wirepaxos_get64(runs + 16 * count + 8);
	}
	if (revision % 2 != 0 || (wirepaxos_get32(log->memory + 392) == 0 && wirepaxos_is_down(log)))
		return WIREPAXOS_NONE;
	return WIREPAXOS_OTHER_HISTORY;
}

/* Closes the log. The tray goes back too. */
static inline void wirepaxos_close(wirepaxos *log)
{
	if (log->shared != NULL)
		munmap(log->shared, (size_t)(log->shared_size - log->shared_at));
	if (log->memory != NULL)
		munmap(log->memory, (size_t)log->shared_size);
	if (log->file >= 0)
		close(log->file);
	free(log->data);
	free(log);
}

/*
 * Opens a log by its name, or by the path of its file, to read from a position on. Returns NULL and
 * sets errno: ENOENT if no learner runs with this --ring or it is still starting, EACCES if it is
 * another user's, EPROTO if it is of another release.
 */
static inline wirepaxos *wirepaxos_open(const char *name, uint64_t position)
{
	char path[4096];
	int error = ENOMEM;
	wirepaxos *log = (wirepaxos *)calloc(1, sizeof(*log));
	if (log == NULL)
		return NULL;
	snprintf(path, sizeof(path), "%s%s", strchr(name, '/') ? "" : "/dev/shm/wirepaxos-log-", name);
	log->file = open(path, O_RDWR);
	if (log->file < 0) {
		error = errno;
	} else if ((log->data = (uint64_t *)malloc(WIREPAXOS_MAX_VALUE)) != NULL) {
		fcntl(log->file, F_SETFD, FD_CLOEXEC);
		error = wirepaxos_map(log);
	}
	if (error != 0) {
		wirepaxos_close(log);
		errno = error;
		return NULL;
	}
	log->position = position;
	if (position == WIREPAXOS_OLDEST)
		log->position = wirepaxos_get64(log->memory + 256);
	else if (position == WIREPAXOS_NEWEST)
		log->position = wirepaxos_get64(log->memory + 128);
	return log;
}

/*
 * Returns the id of the history that proves the values read so far. It changes whenever all nodes
 * have been down. So get it anew for each position that you store, and pass it to wirepaxos_expect
 * after you have opened the log there. 0: it is not known yet, or the learner is of release 0.10.0
 * or earlier.
 */
static inline uint64_t wirepaxos_history(wirepaxos *log)
{
	uint64_t revision, history;
	if (log->history != 0)
		return log->history;
	do {
		revision = wirepaxos_revision(log);
		history = wirepaxos_history_before(log, revision, log->position);
	} while (revision != wirepaxos_revision(log));
	return history;
}

/*
 * Says that the present position is of a history; 0: of any. wirepaxos_next then returns
 * WIREPAXOS_OTHER_HISTORY if the log is of another cluster or run, or if a restore has lost values
 * that the reader has. Without this call it returns WIREPAXOS_ENDED after such a loss.
 */
static inline void wirepaxos_expect(wirepaxos *log, uint64_t history)
{
	log->history = history;
	log->proved = log->position;
	log->expects = 1;
}

/* Copies the entry and the value at the position. The learner may write there meanwhile. */
static inline void wirepaxos_copy(wirepaxos *log, wirepaxos_value *v)
{
	const uint64_t position = log->position;
	char *entry = log->memory + WIREPAXOS_HEADER + 64 * (position & (log->values - 1));
	char *ring = log->memory + WIREPAXOS_HEADER + 64 * log->values;
	uint64_t at = wirepaxos_get64(entry), i;
	v->position = position;
	v->instance = wirepaxos_get64(entry + 8);
	v->client = wirepaxos_get64(entry + 16);
	v->sequence = wirepaxos_get64(entry + 24);
	v->length = wirepaxos_get32(entry + 40);
	v->generation = wirepaxos_get32(entry + 44);
	v->node = wirepaxos_get32(entry + 48);
	if (v->length > WIREPAXOS_MAX_VALUE)
		v->length = 0; /* it was overwritten */
	for (i = 0; i < v->length; i += 8)
		log->data[i / 8] = WIREPAXOS_STD(atomic_load_explicit)(
			wirepaxos_at64(ring + ((at + i) & (log->bytes - 8))),
			WIREPAXOS_STD(memory_order_relaxed));
	v->data = log->data;
	/* No load above happens after the next one of oldest. */
	WIREPAXOS_STD(atomic_thread_fence)(WIREPAXOS_STD(memory_order_acquire));
}

/* Is wirepaxos_next in any history, but leaves the position. */
static inline int wirepaxos_read(wirepaxos *log, wirepaxos_value *v)
{
	uint64_t oldest;
	if (log->position < wirepaxos_get64(log->memory + 128)) {
		wirepaxos_copy(log, v);
	} else if (log->position >= wirepaxos_get64(log->memory + 256)) {
		if (wirepaxos_get32(log->memory + 392) == 0)
			return WIREPAXOS_NONE;
		if (log->position >= wirepaxos_get64(log->memory + 128))
			return WIREPAXOS_ENDED;
		return wirepaxos_read(log, v); /* the last ones have just come */
	}
	oldest = wirepaxos_get64(log->memory + 256);
	if (log->position < oldest) {
		v->lost = oldest - log->position;
		v->position = oldest;
		return WIREPAXOS_LOST;
	}
	return WIREPAXOS_VALUE;
}

/* Returns the next value, if there is one. It makes no system call. */
static inline int wirepaxos_next(wirepaxos *log, wirepaxos_value *v)
{
	uint64_t revision, end, history;
	int status;
	do {
		v->position = log->position;
		v->lost = 0;
		revision = wirepaxos_revision(log);
		status = wirepaxos_judge(log, revision);
		if (status == WIREPAXOS_VALUE)
			status = wirepaxos_read(log, v);
		else if (status == WIREPAXOS_NONE && wirepaxos_get32(log->memory + 392) != 0)
			status = WIREPAXOS_ENDED;
		end = v->position + (status == WIREPAXOS_VALUE);
		history = wirepaxos_history_before(log, revision, end);
	} while (revision != wirepaxos_revision(log));
	if (status == WIREPAXOS_OTHER_HISTORY && !log->expects)
		return WIREPAXOS_ENDED;
	if (status != WIREPAXOS_VALUE && status != WIREPAXOS_LOST)
		return status;
	log->position = end;
	if (end > log->proved) {
		log->history = history;
		log->proved = end;
	}
	return status;
}

/*
 * Sleeps until wirepaxos_next may have something new, for timeout_ms milliseconds at the most. -1:
 * without a limit. A learner that is killed wakes nobody; it does when it comes back.
 */
static inline void wirepaxos_wait(wirepaxos *log, int timeout_ms)
{
	struct timespec deadline, *limit = wirepaxos_deadline(&deadline, timeout_ms);
	uint32_t beat = wirepaxos_get32(log->shared);
	int verdict, arrived;
	wirepaxos_set32(log->shared + 4, 1);
	verdict = wirepaxos_judge(log, wirepaxos_revision(log));
	arrived = log->position < wirepaxos_get64(log->memory + 128) ||
		  log->position < wirepaxos_get64(log->memory + 256);
	if ((verdict == WIREPAXOS_NONE || (verdict == WIREPAXOS_VALUE && !arrived)) &&
	    wirepaxos_get32(log->memory + 392) == 0)
		wirepaxos_sleep(log, log->shared, beat, limit);
}

/* Takes a tray, and frees what its last owner has left. Returns 0 or an errno. */
static inline int wirepaxos_claim(wirepaxos *log)
{
	uint32_t i, cell;
	for (i = 0; i < log->trays; i++) {
		struct flock lock;
		memset(&lock, 0, sizeof(lock));
		lock.l_type = F_WRLCK;
		lock.l_whence = SEEK_SET;
		lock.l_start = 1 + (off_t)i;
		lock.l_len = 1;
		if (fcntl(log->file, 37 /* F_OFD_SETLK */, &lock) != 0)
			continue;
		log->tray = log->shared + WIREPAXOS_SHARED_HEADER + i * wirepaxos_tray_size(log);
		for (cell = 0; cell < log->cells; cell++)
			wirepaxos_change(log->tray + 128 + 4 * cell, 1, 0);
		return 0;
	}
	return log->trays == 0 ? ENOTSUP : EBUSY;
}

/*
 * Appends a value to the log of all learners, and stores its position (UINT64_MAX if this learner
 * missed it). Waits for timeout_ms milliseconds at the most, -1: without a limit. When it gives up,
 * it takes the value back, unless the learner has submitted it. errno is EMSGSIZE if the value is
 * too large, ENOTSUP if the learner's node is no client or the cluster runs a service, EBUSY if
 * there are too many submitters, ESHUTDOWN if the learner has ended, and ETIMEDOUT.
 */
static inline int wirepaxos_submit(wirepaxos *log, const void *data, uint32_t length,
				   int timeout_ms, uint64_t *position)
{
	struct timespec deadline, *limit = wirepaxos_deadline(&deadline, timeout_ms);
	uint32_t i, beat, status;
	char *state = NULL, *cell;
	int error = length > log->largest && log->trays > 0 ? EMSGSIZE : 0;
	if (error == 0 && log->tray == NULL)
		error = wirepaxos_claim(log);
	for (i = 0; error == 0 && state == NULL && i < log->cells; i++) {
		char *s = log->tray + 128 + 4 * i;
		wirepaxos_change(s, 3, 0); /* an answer that nobody waited for */
		if (wirepaxos_get32(s) == 0)
			state = s;
	}
	if (error != 0 || state == NULL) {
		errno = error != 0 ? error : EBUSY;
		return WIREPAXOS_NOT_APPLIED;
	}
	cell = log->tray + 512 + (i - 1) * wirepaxos_cell_size(log);
	memcpy(cell + 16, data, length);
	wirepaxos_set32(cell, length);
	wirepaxos_set32(state, 1);
	WIREPAXOS_STD(atomic_fetch_add)(wirepaxos_at32(log->shared + 128), 1u);
	wirepaxos_ring(log->shared + 256);
	for (;;) {
		beat = wirepaxos_get32(log->tray);
		wirepaxos_set32(log->tray + 4, 1);
		if (wirepaxos_get32(state) == 3)
			break;
		if (wirepaxos_get32(log->memory + 392) != 0 || wirepaxos_is_stopped(log))
			error = ESHUTDOWN;
		else if (!wirepaxos_sleep(log, log->tray, beat, limit))
			error = ETIMEDOUT;
		if (error != 0 && wirepaxos_get32(state) != 3) {
			status = wirepaxos_change(state, 1, 0) ? WIREPAXOS_NOT_APPLIED : WIREPAXOS_UNKNOWN;
			errno = error;
			return (int)status;
		}
	}
	status = wirepaxos_get32(cell + 4);
	*position = wirepaxos_get64(cell + 8);
	wirepaxos_set32(state, 0);
	if (status != WIREPAXOS_APPLIED && wirepaxos_is_stopped(log))
		errno = ESHUTDOWN;
	else if (status == WIREPAXOS_NOT_APPLIED)
		errno = ENOTSUP;
	return (int)status;
}

#endif
