package main

import (
	"bytes"
	"slices"
	"strings"
)

// events is a pseudo-command that returns the session's keyspace notifications so far.
const events = "events"

// eventsForm starts a session. It omits class x, since expiry times differ between servers.
const eventsForm = `config set notify-keyspace-events
	(""|"KEg$lshztn"|"Eg$lshztn"|"Kg$lshzt"|{("K"|"E") (g|"$"|l|s|h|z|t|n)+})`

func heard(channel, message string) reply { return reply{kind: '+', text: channel + " " + message} }

// events returns the messages since its last call.
func (r *redis) events() (all reply, err error) {
	if r.subscriber == nil {
		r.subscriber, err = r.another() // it ends with the server
		if err != nil {
			return all, err
		}
		if _, err := r.subscriber.ask(bytes.Fields([]byte("psubscribe *"))); err != nil {
			return all, err
		}
	}
	all.kind = '*'
	m, err := r.subscriber.ask([][]byte{[]byte("ping")})
	for ; err == nil && m.items[0].text != "pong"; m, err = readReply(r.subscriber.in) {
		all.items = append(all.items, heard(m.items[2].text, m.items[3].text))
	}
	return all, err
}

// sameEvents compares "new" events separately, since the store emits them before all other events
// of their command.
func sameEvents(a, b reply) bool {
	isNew := func(r reply) bool {
		return strings.HasSuffix(r.text, " new") || strings.Contains(r.text, "__:new ")
	}
	for _, r := range []*reply{&a, &b} {
		others := slices.DeleteFunc(slices.Clone(r.items), isNew)
		r.items = append(others, slices.DeleteFunc(slices.Clone(r.items),
			func(r reply) bool { return !isNew(r) })...)
	}
	return exact(a, b)
}
