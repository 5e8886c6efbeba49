package main

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

func main() {
	if err := run(os.Args[1:], os.Stdin, os.Stdout); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "lazydisk:", err)
		os.Exit(1)
	}
}

func run(args []string, in io.Reader, out io.Writer) error {
	flags := flag.NewFlagSet("lazydisk", flag.ContinueOnError)
	seed := flags.Uint64("seed", 1, "decides what a cut loses")
	cached := flags.Bool("mmap", false, "lets programs map files to read them")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() != 1 {
		return errors.New("name one directory to mount on: lazydisk [--seed N] [--mmap] DIR")
	}
	// SIGPIPE: the reader of the answers may be gone, and a mount must not stay behind.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGPIPE)

	dir, d := flags.Arg(0), newDisk(*seed)
	d.cached = *cached
	server, err := mount(d, dir)
	if err != nil {
		return err
	}
	unmounted := make(chan struct{})
	go func() {
		server.Serve()
		close(unmounted)
	}()
	if err := server.WaitMount(); err != nil {
		return errors.Join(err, unmount(dir))
	}
	lines := make(chan string)
	go func() {
		for s := bufio.NewScanner(in); s.Scan(); {
			lines <- s.Text()
		}
		close(lines)
	}()
	fmt.Fprintln(out, "ok")
	for {
		select {
		case line, ok := <-lines:
			if !ok {
				return unmount(dir)
			}
			fmt.Fprintln(out, d.command(line))
		case <-signals:
			return unmount(dir)
		case <-unmounted:
			return fmt.Errorf("%s was unmounted by somebody else: all files are gone", dir)
		}
	}
}

func mount(d *disk, dir string) (*fuse.Server, error) {
	_, err := os.Stat(dir)
	if errors.Is(err, unix.ENOTCONN) {
		return nil, fmt.Errorf("%s still has the mount of a lazydisk that was killed: umount -l %s",
			dir, dir)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: name a directory", err)
	}
	server, err := fuse.NewServer(d, dir, &fuse.MountOptions{
		DirectMountStrict: true, FsName: "lazydisk", Name: "lazydisk",
		MaxWrite: fuse.MAX_KERNEL_WRITE, DisableReadDirPlus: true, DisableXAttrs: true,
	})
	if err != nil {
		return nil, fmt.Errorf("mount on %s: %w: lazydisk needs root and /dev/fuse", dir, err)
	}
	return server, nil
}

// unmount also works while programs use the directory. They get errors when this process ends.
func unmount(dir string) error {
	if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
		return fmt.Errorf("unmount %s: %w", dir, err)
	}
	return nil
}
