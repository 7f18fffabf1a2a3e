package bulk

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// tenants returns a note of the form, in which @ is the name, for each of n keysets.
func tenants(n int, form string) (notes []Note) {
	for i := range n {
		name := fmt.Sprintf("t%02d", i)
		notes = append(notes, Note{Keyset: name, Text: strings.ReplaceAll(form, "@", name)})
	}
	return notes
}

func TestGroupChangesNothingForFewKeysets(t *testing.T) {
	for name, notes := range map[string][]Note{
		"at the bound":          tenants(Many, "keyset @ waits"),
		"two notes for each":    slices.Concat(tenants(Many, "keyset @ waits"), tenants(Many, "keyset @ waits")),
		"notes without keysets": slices.Repeat([]Note{{Text: "n4 is down"}}, Many+1),
	} {
		var want []string
		for _, n := range notes {
			want = append(want, n.Text)
		}
		if got := Group(notes, "see --json"); !slices.Equal(got, want) {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestGroupKeepsTheNotesThatDiffer(t *testing.T) {
	notes := slices.Concat(
		[]Note{{Text: "first"}},
		tenants(Many+1, "n4: keyset @ is damaged; run `keyset repair @`"),
		[]Note{{Keyset: "orders", Text: "n3: keyset orders is damaged; run `keyset repair orders`"}},
		tenants(30, "left out @"))
	want := []string{
		"first",
		"n4: each of 21 keysets (t00, t01, t02, ...) is damaged; run `keyset repair NAME`",
		"n3: keyset orders is damaged; run `keyset repair orders`",
		"left out each of 30 keysets (t00, t01, t02, ...)",
		"see --json",
	}
	if got := Group(notes, "see --json"); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

// numbered returns n names of the form, with the numbers from 100.
func numbered(n int, form string) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf(form, 100+i))
	}
	return names
}

// unrelated returns n names, each of another family: xaa, xab and so on.
func unrelated(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("x%c%c", 'a'+i/26, 'a'+i%26))
	}
	return names
}

func TestOnlyFamiliesAndALargeRemainderAreGrouped(t *testing.T) {
	const family = "21 keysets (t-100, t-101, t-102, ...)"
	few, many := numbered(20, "t-%d"), numbered(21, "t-%d")
	for name, tc := range map[string]struct {
		names, want []string
		prompt      []string // if it differs
	}{
		"20 and another":  {names: slices.Concat(few, []string{"users"}), want: slices.Concat(few, []string{"users"})},
		"21 and others":   {names: slices.Concat([]string{"orders"}, many, []string{"tx-1"}), want: []string{"orders", family, "tx-1"}},
		"every separator": {names: slices.Concat(few[:17], []string{"t-x", "t.x", "t_x", "t9x"}), want: []string{family}},
		"two families":    {names: slices.Concat(many, numbered(22, "%d")), want: []string{family, "22 keysets (100, 101, 102, ...)"}},
		"100 remain":      {names: slices.Concat(many, unrelated(100)), want: slices.Concat([]string{family}, unrelated(100))},
		"101 remain": {
			names:  slices.Concat(many, unrelated(101)),
			want:   []string{family, "101 keysets (xaa, xab, xac, ...)"},
			prompt: slices.Concat([]string{family}, unrelated(101)),
		},
	} {
		var notes []Note
		for _, keyset := range tc.names {
			notes = append(notes, Note{Keyset: keyset, Text: keyset})
		}
		check := func(function string, got, want []string) {
			if strings.ReplaceAll(strings.Join(got, ", "), "each of ", "") != strings.Join(want, ", ") {
				t.Errorf("%s: %s returns %q", name, function, got)
			}
		}
		check("Names", []string{Names(tc.names)}, tc.want)
		check("Group", Group(notes, ""), tc.want)
		if tc.prompt == nil {
			tc.prompt = tc.want
		}
		check("Prompt", Prompt(notes, ""), tc.prompt)
	}
}

func TestPromptShowsEveryChangeThatDiffers(t *testing.T) {
	agreed, other := strings.Repeat("a", 32), strings.Repeat("b", 32)
	notes := append(tenants(Many+1, "@: 3 of n1,n2,"+agreed), Note{Keyset: "t98", Text: "t98: 2 of n1,n2," + agreed}, Note{Keyset: "t99", Text: "t99: 3 of n1,n2," + other})
	want := []string{"each of 21 keysets (t00, t01, t02, ...): 3 of n1,n2," + agreed, "t98: 2 of n1,n2," + agreed, "t99: 3 of n1,n2," + other}
	if got := Prompt(notes, ""); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestGroupJoinsDespiteIDsAndTimes(t *testing.T) {
	const each = "each of 21 keysets (t00, t01, t02, ...)"
	// @ is the name, % the ID and # a number below 60.
	for form, want := range map[string]string{
		"n4: keyset @: damaged: keysets/%-2-1.keys":                 "n4: " + each + ": damaged: keysets/ID-2-1.keys",
		"keyset files: keysets/%-1-1.keys; run `keyset repair @`":   each + ": keysets/ID-1-1.keys; run `keyset repair NAME`",
		"keyset @: scheduled for 2027-01-06T03:#:00+01:00: waiting": each + ": scheduled for 2027-01-06: waiting",
		"keyset @: active for 1441h#m2s, but the period is 1h30m0s": each + ": active for 1441h, but the period is 1h30m0s",
		`n2 claims epoch 3 of keyset "@", which is ignored`:         "n2 claims epoch 3 of " + each + ", which is ignored",
		"keyset @: compare certificate 0123456789abcd# with others": each + ": compare certificate DIGEST with others",
		"spot check @: the members agree":                           "spot check " + each + ": the members agree",
	} {
		notes := []Note{{}}
		for i, n := range tenants(Many+1, form) {
			n.Text = strings.NewReplacer("%", fmt.Sprintf("%032x", i), "#", fmt.Sprint(10+i)).Replace(n.Text)
			notes = append(notes, n)
		}
		if got := Group(notes, ""); !slices.Equal(got, []string{want}) {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := Group(notes[:Many+1], "see --json"); !slices.EqualFunc(got, notes[1:Many+1], func(text string, n Note) bool { return text == n.Text }) {
			t.Errorf("%d keysets: %q", Many, got)
		}
	}
}

func TestGroupJoinsNamesThatLookLikeIDs(t *testing.T) {
	for _, pattern := range []string{"%032x", "tenant-%032x"} {
		var names []string
		var notes []Note
		for i := range Many + 1 {
			names = append(names, fmt.Sprintf(pattern, i))
			notes = append(notes, About(names[i], fmt.Sprintf("damaged: keysets/%032x-1-1.keys", 1000+i)))
		}
		if got := Group(notes, ""); !slices.Equal(got, []string{"each of " + Names(names) + ": damaged: keysets/ID-1-1.keys"}) {
			t.Errorf("got %q", got)
		}
	}
}

func TestGroupKeepsTheNoteOfANameThatIsPartOfItsText(t *testing.T) {
	const form = "keyset @: this node has epoch 1; run `tae-node keyset repair @`"
	notes := append(tenants(Many+1, form), Note{Keyset: "t1", Text: strings.ReplaceAll(form, "@", "t1")}) // beside t10
	want := []string{"each of 22 keysets (t00, t01, t02, ...): this node has epoch 1; run `tae-node keyset repair NAME`"}
	for _, name := range []string{"a", "1", "keyset", "node", "repair"} {
		own := strings.ReplaceAll(form, "@", name)
		notes, want = append(notes, Note{Keyset: name, Text: own}), append(want, own)
	}
	if got := Group(notes, ""); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestGroupKeepsNotesThatLackTheName(t *testing.T) {
	if got := Group(tenants(Many+1, "waiting"), "see --json"); len(got) != Many+1 || got[0] != "waiting" {
		t.Errorf("got %q", got)
	}
}

func TestProgressIsSilentForShortRunsAndFewKeysets(t *testing.T) {
	for _, tc := range []struct {
		total int
		each  time.Duration
		want  string
	}{
		{90, 100 * time.Millisecond, ""},
		{Many, time.Minute, ""},
		{25, time.Second, "repairing: 10 of 25 keysets\nrepairing: 20 of 25 keysets\n"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			progress := Progress(&out, "repairing")
			for done := range tc.total {
				progress(done, tc.total)
				time.Sleep(tc.each)
			}
			if out.String() != tc.want {
				t.Errorf("%d keysets: %q", tc.total, out.String())
			}
		})
	}
}
