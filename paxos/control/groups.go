package control

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A program may run several groups, each in a Process. One control socket answers for all of them.
// A request that names a group, as in "status group=2", gets that group's answer. One that names
// none gets an array of all answers, in the order of the file, or the only answer.

// GroupAnswers are the request handlers of one Process.
type GroupAnswers struct {
	Group   uint16
	Answers map[string]Answer
}

const groupWord = "group="

// ForGroup returns the request to one group.
func ForGroup(request string, group uint16) string {
	if group == 0 {
		return request
	}
	return fmt.Sprintf("%s %s%d", request, groupWord, group)
}

// JoinAnswers merges the request handlers of one or more loops for a control socket. A group may
// have several loops, with different handlers. Requests listed in the parameter "one" must name
// their group if there are several groups.
func JoinAnswers(loops []GroupAnswers, one ...string) map[string]Answer {
	joined := map[string]Answer{}
	for _, l := range loops {
		for name := range l.Answers {
			joined[name] = func(words []string) (any, error) {
				return answerAll(loops, name, words, slices.Contains(one, name))
			}
		}
	}
	return joined
}

// answerAll returns the only answer to a request, or an array of several.
func answerAll(loops []GroupAnswers, name string, words []string, one bool) (any, error) {
	rest, able, err := pickGroup(loops, words)
	if err != nil {
		return nil, err
	}
	able = slices.DeleteFunc(able, func(l GroupAnswers) bool { return l.Answers[name] == nil })
	switch {
	case len(able) == 1:
		return able[0].Answers[name](rest)
	case one:
		return nil, fmt.Errorf("%s is for one group: name it, of groups %s", name, ids(loops))
	}
	all := make([]any, len(able))
	for i, l := range able {
		all[i], err = l.Answers[name](rest)
		if err != nil {
			return nil, fmt.Errorf("group %d: %w", l.Group, err)
		}
	}
	return all, nil
}

// pickGroup returns the loops of the group that words name, all if they name none, and the other
// words.
func pickGroup(loops []GroupAnswers, words []string) (rest []string, picked []GroupAnswers,
	err error) {
	picked = slices.Clone(loops)
	for _, w := range words {
		text, named := strings.CutPrefix(w, groupWord)
		if !named {
			rest = append(rest, w)
			continue
		}
		id, err := strconv.ParseUint(text, 10, 16)
		picked = slices.DeleteFunc(picked,
			func(l GroupAnswers) bool { return err != nil || l.Group != uint16(id) })
		if len(picked) == 0 {
			return nil, nil, fmt.Errorf("%s: no such group runs in this process: choose from %s",
				w, ids(loops))
		}
	}
	return rest, picked, nil
}

// ids lists the groups for an error text.
func ids(groups []GroupAnswers) string {
	words := make([]string, len(groups))
	for i, g := range groups {
		words[i] = strconv.Itoa(int(g.Group))
	}
	return strings.Join(slices.Compact(words), ", ")
}

// AskAll sends a request to a control socket and returns the answer of each group. T is the answer
// of one group, and not an array.
func AskAll[T any](path, request string) ([]T, error) {
	var raw json.RawMessage
	if err := Ask(path, request, &raw); err != nil {
		return nil, err
	}
	if !strings.HasPrefix(string(raw), "[") {
		raw = slices.Concat(json.RawMessage("["), raw, json.RawMessage("]"))
	}
	var all []T
	if err := json.Unmarshal(raw, &all); err != nil {
		return nil, fmt.Errorf("control socket %s: the answer to %q cannot be read: %w",
			path, request, err)
	}
	return all, nil
}
