package debian

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Apt runs apt-get with its own sources, lists and cache, and does not touch those of the machine.
// It knows what is installed, so it fetches only the libraries that are missing.
type Apt struct{ folder string }

// NewApt writes the configuration below folder. It uses the mirror and suites of the machine's apt
// sources, plus suites, which are separated by blanks.
func NewApt(folder, suites string) (*Apt, error) {
	for _, tool := range []string{"apt-get", "apt-cache", "dpkg-deb"} {
		if _, err := exec.LookPath(tool); err != nil {
			return nil, missing("there is no %s", tool)
		}
	}
	a := &Apt{folder: filepath.Join(folder, "apt")}
	for _, sub := range []string{"lists/partial", "archives/partial", "sources", "parts"} {
		if err := os.MkdirAll(filepath.Join(a.folder, sub), 0o755); err != nil {
			return nil, err
		}
	}
	found, err := copySources("/etc/apt", filepath.Join(a.folder, "sources"), suites)
	if err != nil {
		return nil, fmt.Errorf("read apt's sources: %w", err)
	}
	if found == 0 {
		return nil, missing("no source below /etc/apt is a mirror of Debian")
	}
	configuration := fmt.Sprintf(`Dir::Etc::SourceList "/dev/null";
Dir::Etc::SourceParts "%[1]s/sources";
Dir::Etc::Preferences "%[1]s/preferences";
Dir::Etc::PreferencesParts "%[1]s/parts";
Dir::State::Lists "%[1]s/lists";
Dir::Cache "%[1]s";
Dir::Cache::Archives "%[1]s/archives";
Acquire::Languages "none";
Acquire::IndexTargets::deb::DEP-11::DefaultEnabled "false";
Acquire::http::Timeout "20";
Acquire::https::Timeout "20";
Acquire::Retries "2";
APT::Sandbox::User "";
APT::Install-Recommends "false";
Debug::NoLocking "true";
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
#clear DPkg::Post-Invoke;
`, a.folder)
	return a, os.WriteFile(filepath.Join(a.folder, "apt.conf"), []byte(configuration), 0o644)
}

// Run runs an apt command and returns its output.
func (a *Apt) Run(ctx context.Context, name string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = filepath.Join(a.folder, "archives")
	cmd.Env = append(os.Environ(), "APT_CONFIG="+filepath.Join(a.folder, "apt.conf"),
		"LC_ALL=C.UTF-8")
	output, err := cmd.CombinedOutput()
	if err != nil {
		return output, fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err,
			LastLine(output))
	}
	return output, nil
}

// Update fetches the lists of packages.
func (a *Apt) Update(ctx context.Context) error {
	output, err := a.Run(ctx, "apt-get", "-q", "--error-on=any", "update")
	if strings.Contains(string(output), "--error-on") {
		// apt before 2.1 lacks the flag, so an unreachable mirror causes an error only later
		output, err = a.Run(ctx, "apt-get", "-q", "update")
	}
	if err != nil {
		return missing("the lists of packages cannot be fetched: %s", LastLine(output))
	}
	return nil
}

// Packages returns the files that apt-get has fetched.
func (a *Apt) Packages() ([]string, error) {
	return filepath.Glob(filepath.Join(a.folder, "archives", "*.deb"))
}

// Unpack extracts the files of a package below root.
func Unpack(ctx context.Context, name, root string) error {
	if output, err := exec.CommandContext(ctx, "dpkg-deb", "-x", name,
		root).CombinedOutput(); err != nil {
		return fmt.Errorf("dpkg-deb -x %s: %w: %s", name, err, output)
	}
	return nil
}

// LastLine returns the last line that a command printed.
func LastLine(output []byte) string {
	lines := strings.Split(strings.TrimSpace(string(output)), "\n")
	return strings.TrimSpace(lines[len(lines)-1])
}
