//go:build system || long

package main

import (
	"strings"
	"testing"
	"time"
)

func TestCounterRate(t *testing.T) {
	kHz, err := counterRate("cpu MHz\t\t: 800.000\nbogomips\t: 4890.50\nclflush size\t: 64\n")
	if err != nil || kHz != 2445250 {
		t.Errorf("%v kHz and the error %v, want 2445250", kHz, err)
	}
	if _, err := counterRate("cpu MHz\t\t: 800.000\n"); err == nil {
		t.Error("a rate without BogoMIPS")
	}
}

func TestEmulatedGuestIsToldItsClock(t *testing.T) {
	const qemu = `case "$*" in *" tsc_early_khz="[1-9]*) ;; *) exit 1 ;; esac; ` + allWell
	told, _, err := bootFake(t, t.Context(), &options{accel: "tcg", timeout: time.Minute}, qemu)
	if err != nil || !strings.Contains(told, "2 steps passed") {
		t.Errorf("%v\n%s", err, told)
	}
}
