package bootstrap

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/node/admin"
)

// keyboard has texts, each of which is followed by Ctrl-D.
type keyboard []string

func (k *keyboard) Read(b []byte) (int, error) {
	if len(*k) == 0 {
		return 0, io.EOF
	}
	if (*k)[0] == "" {
		*k = (*k)[1:]
		return 0, io.EOF
	}
	n := copy(b, (*k)[0])
	(*k)[0] = (*k)[0][n:]
	return n, nil
}

func typing(texts ...string) *Dialogue {
	return &Dialogue{in: (*keyboard)(&texts), attended: true, out: io.Discard, prompts: io.Discard, notes: io.Discard}
}

func TestDialogue(t *testing.T) {
	lines := testLines(4, 2)
	others, code := textOf(lines[1:]...), listOf(t, lines).code()+"\n"
	impostor := lines[0]
	impostor.key = testKey(9)
	for name, c := range map[string]struct {
		typed []string
		code  int
		text  string
	}{
		"at once":                  {typed: []string{others, code}},
		"in parts, and mistyped":   {typed: []string{others[:100], textOf(lines[1]), textOf(lines[2:]...), "yes\n" + code[5:] + code}},
		"nothing":                  {nil, exit.Quorum, "lines are missing"},
		"the code is in the paste": {[]string{others + "\n" + code}, exit.Quorum, "nothing was confirmed"},
		"impostor":                 {[]string{textOf(impostor) + others}, exit.Config, "two different lines for n1"},
		"impostor by another name": {[]string{textOf(nodeLine(9, 4, 2)) + others}, exit.Config, "more than 4 nodes"},
		"too long":                 {[]string{others + strings.Repeat(" ", maxInput)}, exit.Input, "the limit is 1"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			_, err := typing(c.typed...).agree(t.Context(), dir, lines[0])
			wantError(t, err, c.code, c.text)
			if saved := exists(filepath.Join(dir, recordFile)); saved != (err == nil) {
				t.Errorf("saved: %v", saved)
			}
		})
	}
}

func TestPrompts(t *testing.T) {
	lines := testLines(4, 2)
	for _, attended := range []bool{true, false} {
		var screen strings.Builder
		d := typing(textOf(lines...), "\r\n")
		d.attended, d.prompts = attended, &screen
		_, err := d.agree(t.Context(), t.TempDir(), lines[0])
		wantError(t, err, exit.Quorum, "nothing was confirmed")
		if got := screen.String(); strings.Contains(got, "Paste") != attended || strings.Contains(got, wrongCode) {
			t.Errorf("attended %v: got\n%s", attended, got)
		}
	}
	if got := pastePrompt("windows"); !strings.Contains(got, "Ctrl-Z") {
		t.Errorf("on Windows: %s", got)
	}
}

func TestConfirmationIsFinal(t *testing.T) {
	dir, lines := t.TempDir(), testLines(4, 2)
	code := listOf(t, lines).code()
	_, err := typing(textOf(lines...), code+"\n").agree(t.Context(), dir, lines[0])
	must(t, err)

	repeat := typing()
	repeat.in = iotest.ErrReader(errors.New("a repeat reads its input"))
	list, err := repeat.agree(t.Context(), dir, lines[0])
	if err != nil || list.code() != code {
		t.Fatalf("got %v, %v", list, err)
	}
	moved := lines[0]
	moved.addr = "other.example.org:7700"
	_, err = repeat.agree(t.Context(), dir, moved)
	wantError(t, err, exit.Config, "--addr n1.example.org:7700")
	_, err = repeat.agree(t.Context(), dir, lines[1])
	wantError(t, err, exit.Config, "is not what this command saved")
	repeat.code = new(string)
	_, err = repeat.agree(t.Context(), dir, lines[0])
	wantError(t, err, exit.Authentication, "--code")

	must(t, os.WriteFile(filepath.Join(dir, recordFile), []byte(textOf(lines...)), 0o600))
	_, err = typing().agree(t.Context(), dir, lines[0])
	wantError(t, err, exit.Config, "is not what this command saved")
}

func TestUsedDirectoriesAreRefused(t *testing.T) {
	for file, want := range map[string]string{"cluster.yaml": "restored or set up", "keysets": "restored or set up", "setup.txt": "but no node.key", "backups/node.age": "has a backup"} {
		dir := t.TempDir()
		n := Node{Paths: Paths{dir, filepath.Join(dir, "passphrase"), filepath.Join(dir, "backups")}}
		must(t, os.Mkdir(n.Backups, 0o700))
		must(t, os.WriteFile(filepath.Join(dir, file), nil, 0o600))
		_, err := n.identity()
		wantError(t, err, exit.Config, want)
		if exists(n.Passphrase) {
			t.Errorf("%s: a passphrase was generated", file)
		}
	}
}

func TestFirstApproval(t *testing.T) {
	v := &admin.AccessVersion{Serial: 1}
	for i, c := range []struct {
		own, other admin.AccessMember
		want       bool
	}{
		{want: true},
		{other: admin.AccessMember{Waiting: v}, want: true},
		{own: admin.AccessMember{Waiting: v}},
		{own: admin.AccessMember{InForce: v}},
		{other: admin.AccessMember{InForce: v}},
	} {
		c.own.Name = "n1"
		if got := needsFirstApproval(&admin.AccessStatus{Node: "n1", Members: []admin.AccessMember{c.own, c.other}}); got != c.want {
			t.Errorf("case %d: got %v", i, got)
		}
	}
}

func TestClientNeedsEveryNode(t *testing.T) {
	node := func(name, keyset, state string, err error) client.NodeStatus {
		return client.NodeStatus{NodeResult: client.NodeResult{Name: name, Err: err}, Keysets: []client.KeysetStatus{{Name: keyset, State: state}},
			Rights: map[string][]string{}}
	}
	slow := node("n3", "orders", "active", nil)
	slow.Rights = nil
	for _, last := range []client.NodeStatus{slow, node("n3", "", "", io.EOF), node("n3", "other", "active", nil), node("n3", "orders", "disabled", nil)} {
		got := absentNodes([]client.NodeStatus{node("n1", "orders", "active", nil), node("n2", "orders", "active", nil), last}, "orders")
		if !strings.HasPrefix(got, "\n  n3: ") {
			t.Errorf("%+v: got %q", last, got)
		}
	}
}
