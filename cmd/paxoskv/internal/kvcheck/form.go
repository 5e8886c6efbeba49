package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A form is the grammar of a command:
//
//	get KEY                        a word in capitals stands for the form that words gives it
//	set KEY VALUE [nx|xx] [get]    options and choices
//	zadd KEY (SCORE MEMBER)+       a group, one to three times; * is none to three times
//	echo "" "\x00"                 words that need quotes, as in Go
//	bitfield KEY get {(u|i) INT}   the words in braces are one argument
//
// part generates a random part of a command and appends it to the arguments.
type part func(r *rand.Rand, args [][]byte) [][]byte

// formTokens matches the words and signs of a form.
var formTokens = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[()\[\]{}|*+]|[^()\[\]{}|*+\s"]+`)

// parser reads a form.
type parser struct {
	words map[string]string
	rest  []string
}

// parse panics if the form is malformed: forms are constants.
func parse(form string, words map[string]string) part {
	p := parser{words, formTokens.FindAllString(form, -1)}
	parsed := p.choice()
	if len(p.rest) > 0 {
		panic(fmt.Sprintf("form %q: unexpected %q", form, p.rest[0]))
	}
	return parsed
}

func (p *parser) next() string {
	if len(p.rest) == 0 {
		return ""
	}
	return p.rest[0]
}

// take takes the next token if it is this one.
func (p *parser) take(token string) bool {
	if p.next() != token {
		return false
	}
	p.rest = p.rest[1:]
	return true
}

func (p *parser) choice() part {
	choices := []part{p.sequence()}
	for p.take("|") {
		choices = append(choices, p.sequence())
	}
	return func(r *rand.Rand, args [][]byte) [][]byte {
		return choices[r.IntN(len(choices))](r, args)
	}
}

func (p *parser) sequence() part {
	var parts []part
	for !slices.Contains([]string{"", "|", ")", "]", "}"}, p.next()) {
		parts = append(parts, p.repeated())
	}
	return func(r *rand.Rand, args [][]byte) [][]byte {
		for _, generate := range parts {
			args = generate(r, args)
		}
		return args
	}
}

func (p *parser) repeated() part {
	one := p.one()
	switch {
	case p.take("*"):
		return times(one, 0, 3)
	case p.take("+"):
		return times(one, 1, 3)
	}
	return one
}

func times(one part, minCount, maxCount int) part {
	return func(r *rand.Rand, args [][]byte) [][]byte {
		for range minCount + r.IntN(maxCount-minCount+1) {
			args = one(r, args)
		}
		return args
	}
}

func (p *parser) until(end string) part {
	inner := p.choice()
	if !p.take(end) {
		panic(fmt.Sprintf("a form lacks %q before %q", end, p.rest))
	}
	return inner
}

func join(inner part) part {
	return func(r *rand.Rand, args [][]byte) [][]byte {
		return append(args, bytes.Join(inner(r, nil), nil))
	}
}

func (p *parser) one() part {
	token := p.next()
	p.rest = p.rest[1:]
	switch token {
	case "(":
		return p.until(")")
	case "[":
		return times(p.until("]"), 0, 1)
	case "{":
		return join(p.until("}"))
	}
	if form := p.words[token]; form != "" {
		return parse(form, p.words)
	}
	if strings.ToLower(token) != token && token[0] != '"' {
		panic("no form for the word " + token)
	}
	if text, err := strconv.Unquote(token); err == nil {
		token = text
	}
	return func(_ *rand.Rand, args [][]byte) [][]byte { return append(args, []byte(token)) }
}
