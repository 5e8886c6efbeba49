package main

import (
	"context"
	"regexp"
	"slices"
	"strconv"

	"wirepaxos/internal/debian"
)

var imagePackage = regexp.MustCompile(`Depends: (linux-image-(\S+))`)

// findKernel returns the version of the lab's kernel, and its packages.
func (l *lab) findKernel(ctx context.Context, a *debian.Apt, suite string) (version string,
	packages []string, err error) {
	if !l.isStock() {
		version, err = l.newestKernel(ctx, a, suite)
		return version, []string{"linux-binary-" + version, "linux-modules-" + version}, err
	}
	output, _ := a.Run(ctx, "apt-cache", "depends", "linux-image"+l.flavour+"/"+suite)
	found := imagePackage.FindStringSubmatch(string(output))
	if found == nil {
		return "", nil, missing("%s has no kernel: %s", suite, debian.LastLine(output))
	}
	return found[2], found[1:2], nil
}

// newestKernel returns the version of the newest kernel in the lists.
func (l *lab) newestKernel(ctx context.Context, a *debian.Apt, suite string) (string, error) {
	output, err := a.Run(ctx, "apt-cache", "search", "--names-only",
		"^linux-binary-.*"+l.flavour+"$")
	if err != nil {
		return "", err
	}
	kernelPackage := regexp.MustCompile(
		`(?m)^linux-binary-(((\d+)\.(\d+))\S*\d` + l.flavour + `)(?: -.*)?$`)
	best, newest := "", minKernel
	for _, found := range kernelPackage.FindAllStringSubmatch(string(output), -1) {
		major, _ := strconv.Atoi(found[3])
		minor, _ := strconv.Atoi(found[4])
		version := [2]int{major, minor}
		if order := slices.Compare(version[:], newest[:]); order > 0 || order == 0 &&
			found[1] > best {
			best, newest = found[1], version
		}
	}
	if best == "" {
		return "",
			missing(
				"%s of the machine's mirror has no kernel of %d.%d or newer: name another suite with -suite",
				suite, minKernel[0], minKernel[1])
	}
	return best, nil
}

var packageURI = regexp.MustCompile(`(?m)^'[^']+' (\S+\.deb) (\d+) `)

// download fetches the kernel, and QEMU with all that it depends on, and returns the files. No
// package counts as installed, so a kit needs none of the machine's, not even its libc.
func (l *lab) download(ctx context.Context, a *debian.Apt, kernel []string,
	say func(string, ...any)) ([]string, error) {
	install := []string{"-qq", "-y", "-o", "Dir::State::status=/dev/null",
		"install", "qemu-system-x86"}
	total := 0.0
	lists := [][]string{
		append([]string{"--print-uris"}, install...),
		append([]string{"-qq", "--print-uris", "download"}, kernel...),
	}
	for _, args := range lists {
		output, err := a.Run(ctx, "apt-get", args...)
		if err != nil {
			return nil, missing("%v", err)
		}
		for _, found := range packageURI.FindAllStringSubmatch(string(output), -1) {
			size, _ := strconv.ParseFloat(found[2], 64)
			total += size / 1e6
		}
	}
	say("  %.0f MB of packages", total)
	if output, err := a.Run(ctx, "apt-get", append(install, "--download-only")...); err != nil {
		return nil, missing("QEMU cannot be fetched: %s", debian.LastLine(output))
	}
	if output, err := a.Run(ctx, "apt-get",
		append([]string{"-qq"}, lists[1][2:]...)...); err != nil {
		return nil, missing("a kernel cannot be fetched: %s", debian.LastLine(output))
	}
	return a.Packages()
}
