package hosts

import (
	"bytes"
	"debug/elf"
	"fmt"
	"os"
	"strings"
)

// AgentCommand is the subcommand of "wirepaxos bench" that calls Serve or Clean.
const AgentCommand = "hosts-agent"

// dirPrefix begins the name of an agent's directory.
const dirPrefix = "wirepaxos-hosts."

// script runs on a host. It checks the architecture and the privileges, reads the program from its
// input, and runs the agent. It takes the first directory in which a program may run. Each part of
// the upload has a time limit, so that a lost connection leaves no file.
//
// The user's login shell must pass it to sh. So it becomes one line, and has neither a single quote
// nor an exclamation mark.
const script = `
fail() { echo "$*" >&2; exit 2; };
case $(uname -sm) in @SYSTEMS@) ;; *)
	fail "it runs $(uname -sm), and the program is for @ARCH@: name another with --program";;
esac;
root=;
[ "$(id -u)" = 0 ] || root="sudo -n";
$root true || fail "user $(id -un) is not root, and sudo -n fails: log in as root, or allow sudo
	without a password";
d=;
trap "rm -rf \"\$d\"" EXIT;
trap : HUP INT TERM PIPE;
for base in "${TMPDIR:-/tmp}" /var/tmp "$HOME"; do
	d=$(mktemp -d "$base/@PREFIX@XXXXXXXX" 2>/dev/null) || continue;
	p=$d/wirepaxos;
	touch "$p" && chmod 700 "$p" && [ -x "$p" ] && break;
	rm -rf "$d";
	d=;
done;
[ -n "$d" ] || fail "no program can be written and run in /tmp, /var/tmp or $HOME";
left=@SIZE@;
while [ $left -gt 0 ]; do
	n=$((left < 524288 ? left : 524288));
	timeout @SILENCE@ dd bs=$n count=1 iflag=fullblock 2>/dev/null >>"$p" || break;
	left=$((left - n));
done;
[ $(wc -c <"$p") = @SIZE@ ] || fail "the program could not be copied to $d: check the free space";
echo;
$root "$p" bench @AGENT@ "$SSH_CONNECTION";
[ -d "$d" ] && $root "$p" bench @AGENT@ --clean;
exit 0`

// architectures has what `uname -m` prints on the machines that run a kind of program.
var architectures = map[elf.Machine][]string{
	elf.EM_X86_64: {"x86_64"}, elf.EM_AARCH64: {"aarch64", "arm64"}, elf.EM_RISCV: {"riscv64"},
	elf.EM_PPC64: {"ppc64le"}, elf.EM_S390: {"s390x"}, elf.EM_LOONGARCH: {"loongarch64"},
}

// program is the executable that the hosts get.
type program struct {
	data  []byte
	archs []string
}

// readProgram reads an executable; "" is this process's.
func readProgram(path string) (*program, error) {
	if path == "" {
		path = "/proc/self/exe"
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("--program: %w", err)
	}
	f, err := elf.NewFile(bytes.NewReader(data))
	if err != nil || architectures[f.Machine] == nil {
		return nil, fmt.Errorf("--program %s: want a build of wirepaxos for 64-bit Linux", path)
	}
	return &program{data, architectures[f.Machine]}, nil
}

// command returns the command that ssh gives to the host's login shell.
func (p *program) command() string {
	text := strings.NewReplacer(
		"@SYSTEMS@", `"Linux `+strings.Join(p.archs, `"|"Linux `)+`"`,
		"@ARCH@", "Linux "+p.archs[0],
		"@PREFIX@", dirPrefix,
		"@SIZE@", fmt.Sprint(len(p.data)),
		"@SILENCE@", fmt.Sprint((maxSilent * heartbeat).Seconds()),
		"@AGENT@", AgentCommand,
	).Replace(script)
	return "sh -c '" + strings.Join(strings.Fields(text), " ") + "'"
}
