/* Reads a log to its end, or submits values to it, and checks what it gets. */
#include "wirepaxos.h"

/* Each value tells its position in all its bytes, as textOf in log_test.go writes them. */
static int is_right(const wirepaxos_value *v)
{
	uint64_t word;
	uint32_t i;
	if (v->length != 8 + v->position * 7 % 40 * 8 + v->position % 8 ||
	    v->instance != v->position + 10 || v->sequence != v->position + 20 || v->client != 3 ||
	    v->generation != 4 || v->node != 5)
		return 0;
	for (i = 0; i + 8 <= v->length; i += 8) {
		memcpy(&word, (const char *)v->data + i, 8);
		if (word != v->position)
			return 0;
	}
	return memcmp((const char *)v->data + i, v->data, v->length - i) == 0;
}

static int read_all(wirepaxos *log)
{
	unsigned long got = 0, lost = 0;
	uint64_t at = log->position;
	wirepaxos_value v;
	puts("ready");
	fflush(stdout);
	for (;;) {
		switch (wirepaxos_next(log, &v)) {
		case WIREPAXOS_VALUE:
			if (v.position != at++ || !is_right(&v)) {
				printf("position %lu is wrong\n", (unsigned long)v.position);
				return 1;
			}
			got++;
			break;
		case WIREPAXOS_NONE:
			wirepaxos_wait(log, -1);
			break;
		case WIREPAXOS_LOST:
			lost += v.lost;
			if (v.position != (at += v.lost))
				return 1;
			break;
		case WIREPAXOS_ENDED:
			printf("%lu %lu\n", got, lost);
			return 0;
		}
	}
}

static int submit_all(wirepaxos *log, int count)
{
	uint64_t position, last = 0;
	int i;
	for (i = 0; i < count; i++) {
		int status = wirepaxos_submit(log, &i, sizeof(i), 60000, &position);
		wirepaxos_value v;
		if (status != WIREPAXOS_APPLIED || (i > 0 && position <= last)) {
			printf("value %d: status %d, errno %d\n", i, status, errno);
			return 1;
		}
		log->position = last = position;
		if (wirepaxos_next(log, &v) != WIREPAXOS_VALUE || memcmp(v.data, &i, sizeof(i)) != 0) {
			printf("value %d is not at position %lu\n", i, (unsigned long)position);
			return 1;
		}
	}
	printf("%d\n", count);
	return 0;
}

/* Prints the events of a log with their history, and whether a submission is refused. */
static int print_events(wirepaxos *log)
{
	wirepaxos_value v;
	uint64_t position;
	while (wirepaxos_next(log, &v) == WIREPAXOS_VALUE)
		printf("%lu-%lu %.*s\n", (unsigned long)v.position, (unsigned long)wirepaxos_history(log),
		       (int)v.length, (const char *)v.data);
	return wirepaxos_submit(log, "x", 1, 0, &position) != WIREPAXOS_NOT_APPLIED || errno != ENOTSUP;
}

#ifdef WIREPAXOS_HAS_EXPECT
/* Reads on from a stored position, and prints the last status and what it would store. */
static int go_on(wirepaxos *log, const char *history, const char *position)
{
	wirepaxos_value v;
	int status;
	log->position = strtoull(position, NULL, 10);
	wirepaxos_expect(log, strtoull(history, NULL, 10));
	while ((status = wirepaxos_next(log, &v)) == WIREPAXOS_VALUE)
		;
	printf("%d %lu %lu\n", status, (unsigned long)log->position,
	       (unsigned long)wirepaxos_history(log));
	return 0;
}
#endif

int main(int count, char **arguments)
{
	wirepaxos *log = wirepaxos_open(arguments[1], WIREPAXOS_OLDEST);
	int status;
	if (log == NULL) {
		perror(arguments[1]);
		return 1;
	}
	if (count == 2)
		status = read_all(log);
#ifdef WIREPAXOS_HAS_EXPECT
	else if (strcmp(arguments[2], "expect") == 0)
		status = go_on(log, arguments[3], arguments[4]);
#endif
	else if (strcmp(arguments[2], "events") == 0)
		status = print_events(log);
	else
		status = submit_all(log, atoi(arguments[2]));
	wirepaxos_close(log);
	return status;
}
