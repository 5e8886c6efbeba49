package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"sync"
)

// Control sequences of a terminal.
const eraseLine, wrapOff, wrapOn = "\r\x1b[K", "\x1b[?7l", "\x1b[?7h"

// progressLine shows the latest line written to it on one row of the terminal. It is safe for
// concurrent use.
type progressLine struct {
	mu           sync.Mutex
	shown, ended bool
}

// Write takes whole lines.
func (p *progressLine) Write(text []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.ended && os.Getenv("TERM") != "dumb" {
		for line := range bytes.Lines(text) {
			fmt.Printf("%s%s %s", eraseLine+wrapOff, bytes.TrimRight(line, "\n"), wrapOn)
			p.shown = true
		}
	}
	return len(text), nil
}

// above returns a writer for lines that stay. It erases the row before each.
func (p *progressLine) above() io.Writer { return aboveLine{p} }

type aboveLine struct{ *progressLine }

func (a aboveLine) Write(text []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.shown {
		fmt.Print(eraseLine)
	}
	a.shown = false
	return os.Stdout.Write(text)
}

// end erases the row. Later lines are dropped.
func (p *progressLine) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.shown {
		fmt.Print(eraseLine)
	}
	p.shown, p.ended = false, true
}
