package main

import "testing"

// CI does not run `make kube`, so this test notices a command that is added to the page.
func TestStepsKnowTheGuide(t *testing.T) {
	_, err := readGuide("../../..")
	if err != nil {
		t.Error(err)
	}
}
