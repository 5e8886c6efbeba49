package server

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"wirepaxos/cmd/paxoskv/store"
)

// trackingCommands are those of client-side caching: see tracker.
var trackingCommands = []command{
	row("client|tracking", -3, direct, outsideMulti(setTracking)),
	row("client|caching", 3, direct, outsideMulti(setCaching)),
	row("client|trackinginfo", 2, 0, trackingInfo),
	row("client|getredir", 2, 0, func(c *conn, _ [][]byte) error {
		c.out.Int(c.redirection())
		return nil
	}),
}

// outsideMulti refuses a command in a transaction: it would run only after the reads of that.
func outsideMulti(run func(*conn, [][]byte) error) func(*conn, [][]byte) error {
	return func(c *conn, args [][]byte) error {
		if t := c.transaction; t != nil {
			t.queued, t.refused = nil, true
			return errors.New("ERR Command not allowed inside a transaction: send it before MULTI")
		}
		err := run(c, args)
		if err == nil {
			ok(&c.out)
		}
		return err
	}
}

type trackingOptions struct {
	mode     string // "", "optin", "optout" or "bcast"
	noLoop   bool
	prefixes []string
}

// parse reads options, and adds their prefixes to those that there are.
func (o *trackingOptions) parse(args [][]byte) (err error) {
	before := len(o.prefixes)
	for i := 0; i < len(args) && err == nil; i++ {
		option := word(args[i])
		switch {
		case option == "noloop":
			o.noLoop = true
		case option == "prefix" && i+1 < len(args):
			i++
			err = o.addPrefix(string(args[i]))
		case option == "redirect":
			err = errors.New("ERR this server has no REDIRECT: track on a connection with HELLO 3")
		case option != "optin" && option != "optout" && option != "bcast":
			err = errSyntax
		case o.mode != "" && o.mode != option:
			err = errors.New("ERR OPTIN, OPTOUT and BCAST are not compatible: choose one")
		default:
			o.mode = option
		}
	}
	switch {
	case err == nil && o.mode != "bcast" && len(o.prefixes) > before:
		return errors.New("ERR PREFIX option requires BCAST mode to be enabled")
	case err == nil && o.mode == "bcast" && len(o.prefixes) == before &&
		!slices.Contains(o.prefixes, ""):
		return o.addPrefix("")
	}
	return err
}

func (o *trackingOptions) addPrefix(prefix string) error {
	if len(prefix) > maxPrefix || len(o.prefixes) == maxPrefix {
		return fmt.Errorf("ERR a client may have %d prefixes of %[1]d bytes", maxPrefix)
	}
	for _, other := range o.prefixes {
		if strings.HasPrefix(prefix, other) || strings.HasPrefix(other, prefix) {
			return fmt.Errorf("ERR Prefix %q overlaps with the prefix %q", prefix, other)
		}
	}
	o.prefixes = append(o.prefixes, prefix)
	return nil
}

func setTracking(c *conn, args [][]byte) error {
	own := c.cache
	if own == nil {
		own = &cache{conn: c, tag: rand.Uint64() | 1}
	}
	o := trackingOptions{prefixes: own.prefixes}
	err := o.parse(args[3:])
	switch {
	case word(args[2]) == "off":
		c.stopTracking()
		return nil
	case word(args[2]) != "on":
		return errSyntax
	case err != nil:
		return err
	case c.out.Protocol != 3:
		return errors.New("ERR tracking needs RESP3: send HELLO 3 first")
	case c.cache != nil && o.mode != own.mode:
		return errors.New("ERR You can't switch BCAST, OPTIN or OPTOUT mode " +
			"before disabling tracking")
	}
	if !c.others.inForce.Load() {
		c.tell(store.Note([]byte(noteAnswer))) // finds out whether the level has risen
	}
	if !c.others.inForce.Load() {
		if why := c.quorum.lost(); why != nil {
			return errDown{why}
		}
		return errors.New("ERR tracking needs the store's level 1: " +
			"start all replicas, with this version")
	}
	c.cache, c.outbox.open = own, true
	c.outbox.hold()
	c.replica.Peek(func() { c.tracker.add(c.Store, own, o) })
	return nil
}

func (c *conn) stopTracking() {
	if c.cache != nil {
		c.replica.Peek(func() { c.tracker.remove(c.Store, c.cache) })
		c.cache = nil
	}
}

// cachingWords has the argument of CLIENT CACHING for each mode that takes one.
var cachingWords = map[string]string{"optin": "yes", "optout": "no"}

func setCaching(c *conn, args [][]byte) error {
	if c.cache == nil || len(args[2]) == 0 || cachingWords[c.cache.mode] != word(args[2]) {
		return errors.New("ERR CLIENT CACHING takes YES while tracking is in OPTIN mode, " +
			"and NO in OPTOUT mode")
	}
	c.cache.caching = true
	return nil
}

// endCaching ends the effect of CLIENT CACHING, which covers one command or transaction.
func (c *conn) endCaching() {
	if c.cache != nil && c.transaction == nil {
		c.submit()
		c.cache.caching = false
	}
}

func (c *conn) redirection() int64 {
	if c.cache == nil {
		return -1
	}
	return 0
}

func trackingInfo(c *conn, _ [][]byte) error {
	flags, prefixes := "off", []string(nil)
	if own := c.cache; own != nil {
		flags, prefixes = "on "+own.mode, own.prefixes
		if own.caching {
			flags += " caching-" + cachingWords[own.mode]
		}
		if own.noLoop {
			flags += " noloop"
		}
	}
	c.out.Map(3)
	c.out.Text("flags")
	writeTexts(&c.out, c.out.Set, strings.Fields(flags))
	c.out.Text("redirect")
	c.out.Int(c.redirection())
	c.out.Text("prefixes")
	writeTexts(&c.out, c.out.Array, prefixes)
	return nil
}

func writeTexts(out *store.Replies, header func(n int), texts []string) {
	header(len(texts))
	for _, text := range texts {
		out.Text(text)
	}
}
