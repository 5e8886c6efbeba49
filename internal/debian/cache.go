package debian

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/wait"
)

// CacheFolder returns $WIREPAXOS_CACHE, or the user's cache folder.
func CacheFolder() (string, error) {
	if named := os.Getenv("WIREPAXOS_CACHE"); named != "" {
		return filepath.Abs(named)
	}
	user, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("no cache folder (%w): name one in WIREPAXOS_CACHE", err)
	}
	return filepath.Join(user, "wirepaxos"), nil
}

// Cached is a folder of the cache.
type Cached struct {
	Cache, Name string
	Sound       func(folder string) bool                       // reports whether it can be used
	Fill        func(ctx context.Context, folder string) error // makes folder/Name
	Longest     time.Duration                                  // timeout for Fill
	Say         func(format string, args ...any)
}

// Obtain returns the folder, and first creates it atomically if it is missing or invalid. Other
// processes wait meanwhile.
func (c *Cached) Obtain(ctx context.Context) (string, error) {
	if err := os.MkdirAll(c.Cache, 0o755); err != nil {
		return "", fmt.Errorf("%w: name another folder in WIREPAXOS_CACHE", err)
	}
	lock, err := os.OpenFile(filepath.Join(c.Cache, c.Name+".lock"), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return "", err
	}
	defer lock.Close() // releases the lock
	if err := c.lockWhole(ctx, lock); err != nil {
		return "", err
	}
	folder := filepath.Join(c.Cache, c.Name)
	if c.Sound(folder) {
		return folder, nil
	}
	making, err := os.MkdirTemp(c.Cache, c.Name+"-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(making)
	c.Say("fetching packages into %s, once", folder)
	begun := time.Now()
	bounded, cancel := context.WithTimeout(ctx, c.Longest)
	defer cancel()
	err = c.Fill(bounded, making)
	switch {
	case ctx.Err() != nil:
		return "", context.Cause(ctx)
	case bounded.Err() != nil:
		return "", missing("they were not fetched within %v", c.Longest)
	case err != nil:
		return "", err
	}
	if err := os.RemoveAll(folder); err != nil {
		return "", err
	}
	c.Say("fetched and unpacked them in %.0f s", time.Since(begun).Seconds())
	return folder, os.Rename(filepath.Join(making, c.Name), folder)
}

// lockWhole locks the folder, and waits while another process has it.
func (c *Cached) lockWhole(ctx context.Context, lock *os.File) error {
	for waits := 0; ; waits++ {
		err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.EWOULDBLOCK) {
			return fmt.Errorf("lock %s: %w", lock.Name(), err)
		}
		if waits == 0 {
			c.Say("waiting for another process that uses %s", lock.Name())
		}
		if err := wait.Sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}
