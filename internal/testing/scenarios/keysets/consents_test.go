//go:build system

package keysets

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/creation"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/protocol"
)

// This file has the games about what one consent of a client admits.

// A rejection leaves a file too, so it needs a consent like an approval.
func TestGameConsentAdmitsOneRejection(t *testing.T) {
	t.Parallel()
	shopTest(t, 10, func(s shop) {
		s.Stop(1)
		higher := func(terms *protocol.Terms) { terms.T = 3 }
		for range 3 {
			s.propose(1, "tenant-a", higher)
			s.propose(4, "tenant-b", higher)
		}
		s.Start(1)
		s.wantFiles(0, 0, 0, 0)
		if err := errors.Join(s.step(creation.Consent, "tenant-a", 2), s.step(creation.Consent, "tenant-b", 2)); err != nil {
			s.t.Fatal(err)
		}
		s.wantFiles(0, 1, 0, 0) // the control; n4 is not the first member
		s.propose(1, "tenant-a", higher)
		s.wantFiles(0, 1, 0, 0)
	})
}

func TestGameMemberTakesNoName(t *testing.T) {
	t.Parallel()
	shopTest(t, 10, func(s shop) {
		if s.propose(1, "tenant-a", unchanged) > 0 {
			s.t.Error("joined without a consent")
		}
		if why := s.Node(2).List()[0].NotAutomatic; !strings.Contains(why, "only at a client's request") {
			s.t.Errorf("the reason is %q", why)
		}
		if s.propose(1, "other", unchanged) != 2 {
			s.t.Error("control: auto_accept does not join outside the pattern")
		}
		if err := s.step(creation.Consent, "tenant-b", 2, 3); err != nil || s.propose(4, "tenant-b", unchanged) > 0 {
			s.t.Errorf("joined although n4 is not the first member: %v", err)
		}
		if s.step(creation.Propose, "tenant-b", 2) == nil {
			s.t.Error("n2 proposes")
		}
		s.expect("tenant-b", nil) // the pending proposal of n4 does not block the name
	})
}

func TestGameConsentAdmitsOneAttempt(t *testing.T) {
	t.Parallel()
	shopTest(t, 10, func(s shop) {
		s.Stop(1)
		abort := func() {
			for _, i := range []int{2, 3} {
				if _, err := s.Node(i).Abort("tenant-a"); err != nil {
					s.t.Fatal(err)
				}
			}
		}
		if err := s.step(creation.Consent, "tenant-a", 2, 3); err != nil || s.propose(1, "tenant-a", unchanged) != 2 {
			s.t.Fatalf("the first attempt was not joined: %v", err)
		}
		abort()
		if s.propose(1, "tenant-a", unchanged) > 0 {
			s.t.Error("a second attempt was joined")
		}
		if err := s.step(creation.Consent, "tenant-a", 2, 3); err != nil || s.propose(1, "tenant-a", unchanged) != 2 {
			s.t.Errorf("control: nor was it joined after another consent: %v", err)
		}
		if err := s.step(creation.Consent, "tenant-b", 2, 3); err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(10 * time.Minute)
		if s.propose(1, "tenant-b", unchanged) > 0 {
			s.t.Error("joined after the consent has ended")
		}
	})
}

// No quota counts further attempts under one ID, and each would leave a file.
func TestGameConsentAdmitsOnlyNewID(t *testing.T) {
	t.Parallel()
	shopTest(t, 10, func(s shop) {
		s.abortFirstAttempt("tenant-a")
		if err := s.step(creation.Consent, "tenant-a", allFour...); err != nil {
			s.t.Fatal(err)
		}
		if _, err := s.Node(1).Retry("tenant-a"); err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(settle)
		s.wantFiles(2, 1, 1, 1)
		for _, i := range []int{2, 3, 4} { // the control: the proposal is valid, and the operators can approve it
			if _, err := s.Node(i).Accept("tenant-a", false); err != nil {
				s.t.Fatal(err)
			}
		}
		s.expect("tenant-a", nil)
	})
}

// The ID of a deleted keyset counts once, also at a node that has only its name.
func TestGameConsentAdmitsNoDeletedID(t *testing.T) {
	t.Parallel()
	shopTest(t, 10, func(s shop) {
		s.expect("tenant-a", nil)
		deleted := node.ControlOf(s.Node(1)).Keysets.Snapshot()[0].Keyset
		s.delete("tenant-a", allFour...)
		s.keepOnlyNames(2, 3)
		if err := s.step(creation.Consent, "tenant-b", 2, 3); err != nil {
			s.t.Fatal(err)
		}
		s.propose(1, "tenant-b", func(terms *protocol.Terms) { terms.Keyset = deleted })
		s.wantFiles(1, 0, 0, 1)
		if s.propose(1, "tenant-b", unchanged) != 2 {
			s.t.Error("control: a new ID was not joined")
		}
	})
}
