package seal

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

// A key file that is too long is refused. It would lose its last keys.
func TestFileThatIsTooLong(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	text := "send " + NewKey().String() + "\n" + strings.Repeat("# why\n", maxBytes/6) + "take plain\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	keys, err := Load(path)
	if err == nil || !strings.Contains(err.Error(), "shorten its comments") {
		t.Errorf("%d keys, %v", len(keys), err)
	}
}

// The kubelet mounts a Secret behind two symbolic links, and replaces it by renaming one of them.
func TestKubernetesSecret(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	err := os.Symlink("..data/key", at("key"))
	for _, version := range []string{"..1", "..2"} {
		want := NewKey()
		err = errors.Join(err, os.Mkdir(at(version), 0o755),
			os.WriteFile(at(version+"/key"), []byte("send "+want.String()), 0o600),
			os.Chmod(at(version+"/key"), 0o440), os.Symlink(version, at("..data_tmp")),
			os.Rename(at("..data_tmp"), at("..data")))
		if err != nil {
			t.Fatal(err)
		}
		keys, err := Load(at("key"))
		if err != nil || keys[0] != want {
			t.Errorf("version %s: %v, %v", version, keys, err)
		}
	}
}

func TestModesOfAKeyFile(t *testing.T) {
	for mode, want := range map[os.FileMode]bool{0o600: true, 0o400: true, 0o440: true,
		0o640: false, 0o460: false, 0o444: false} {
		path := filepath.Join(t.TempDir(), "key")
		err := errors.Join(os.WriteFile(path, []byte("send plain"), mode), os.Chmod(path, mode))
		if err != nil {
			t.Fatal(err)
		}
		_, err = Load(path)
		if (err == nil) != want {
			t.Errorf("mode %04o: %v", mode, err)
		}
	}
}

func TestByteOrderMark(t *testing.T) {
	want := NewKey()
	for _, start := range []string{"\ufeff", "\ufeff# the cluster's key\r\n"} {
		keys, err := Parse(start + "send " + want.String() + "\r\n")
		if err != nil || keys[0] != want {
			t.Errorf("%q: %v, %v", start, keys, err)
		}
	}
	encoder := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder()
	text, _ := encoder.String("send " + want.String() + "\r\n")
	keys, err := Parse(text)
	if err != nil || keys[0] != want {
		t.Errorf("in UTF-16: %v, %v", keys, err)
	}
}
