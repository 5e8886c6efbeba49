package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
)

// The counted programs differ from the real ones in one constant. A loop stops spinning for a while
// once other threads have kept its core. In the counting guest those are the other hosts, which in
// reality have cores of their own. The backoffs would come and go, and move a count by up to half.

const lingerFile = "dataplane/linger.go"

var minBackoff = regexp.MustCompile(`(?m)^(\tminBackoffNs +=) [0-9_]+$`)

// writeCountingOverlay writes an overlay for the module at root into folder, and returns its path.
func writeCountingOverlay(root, folder string) (string, error) {
	original, err := filepath.Abs(filepath.Join(root, lingerFile))
	if err != nil {
		return "", err
	}
	text, err := os.ReadFile(original)
	if err != nil {
		return "", err
	}
	if !minBackoff.Match(text) {
		return "", fmt.Errorf("%s has no constant minBackoffNs: adapt tools/vmlab/count_overlay.go",
			lingerFile)
	}
	changed := filepath.Join(folder, filepath.Base(lingerFile))
	overlay := filepath.Join(folder, "overlay.json")
	replace := map[string]map[string]string{"Replace": {original: changed}}
	list, _ := json.Marshal(replace) // strings always marshal
	return overlay, errors.Join(
		os.WriteFile(changed, minBackoff.ReplaceAll(text, []byte("$1 0")), 0o644),
		os.WriteFile(overlay, list, 0o644))
}
