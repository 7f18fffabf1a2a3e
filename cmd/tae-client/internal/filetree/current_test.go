//go:build unix

package filetree

import (
	"context"
	"io"
	"os"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/sdk/armor"
	"github.com/tae/tae/taetest"
)

func TestJudge(t *testing.T) {
	for _, c := range []struct {
		found               finding
		skipping, replacing verdict
	}{
		{finding{input: sameInput}, keep, keep},
		{finding{input: sameInput, inDoubt: true}, keep, replace},
		{finding{input: sameInput, difference: "mode sealed"}, refuseDifferent, replace},
		{finding{input: sameInput, closedEpoch: true}, refuseClosed, replace},
		{finding{input: otherContent}, refuseOutdated, replace},
		{finding{input: otherStatus}, keepWithWarning, replace},
		{finding{input: otherStatus, inputIsNewer: true}, refuseOutdated, replace},
		{finding{input: unrecorded}, keep, replace},
		{finding{input: unrecorded, inputIsNewer: true}, refuseOutdated, replace},
		{finding{input: unrecorded, difference: "another keyset"}, refuseDifferent, replace},
	} {
		if skipping, replacing := c.found.judge(false), c.found.judge(true); skipping != c.skipping || replacing != c.replacing {
			t.Errorf("%+v: got the verdicts %d and %d", c, skipping, replacing)
		}
	}
}

func clusterWithTwoClients(t *testing.T) *taetest.Cluster {
	all := taetest.Rights{Encrypt: true, Decrypt: true, Rotate: true}
	return taetest.NewCluster(t, 3, 2, taetest.WithClient("app", all), taetest.WithClient("other", all))
}

// options are those of the command encrypt. The zero value has its defaults.
type options struct {
	mode, aad string
	armored   bool
}

// encryption returns a job that encrypts as the command does.
func encryption(t *testing.T, cl *client.Client, o options) Job {
	k := cl.Keyset("default")
	terms, err := NewTerms(t.Context(), cl, "default", o.mode)
	check(t, err)
	if o.mode != "" {
		k, err = k.WithMode(o.mode)
		check(t, err)
	}

	terms.Armored = o.armored
	terms.AAD = func(object string) ([]byte, error) { return []byte(o.aad + object), nil }
	convert := func(ctx context.Context, dst client.File, src *os.File, in Input) (Author, error) {
		aad := []byte(o.aad + in.Object)
		if !o.armored {
			return Author{}, k.EncryptFile(ctx, dst, src, aad)
		}
		text := armor.NewWriter(dst)
		w := k.EncryptWriter(ctx, text, aad)
		_, err := io.Copy(w, src)
		check(t, err, w.Close())
		return Author{}, text.Close()
	}
	return Job{Terms: terms, BindsNames: true, Convert: convert}
}

// expectRuns runs a job on its one input with --skip-existing, and then twice with --overwrite.
func expectRuns(t *testing.T, j Job, input, skipping, replacing string) {
	t.Helper()
	code := exit.Partial
	if skipping == "skipped" {
		code = exit.OK
	}
	j.SkipExisting = true
	expect(t, j, code, map[string]string{input: skipping})

	j.SkipExisting, j.Overwrite = false, true
	expect(t, j, exit.OK, map[string]string{input: replacing + " " + input})
	expect(t, j, exit.OK, map[string]string{input: "skipped"})
}

func TestOutputMustMeetTheTerms(t *testing.T) {
	requireStamps(t)
	cluster := clusterWithTwoClients(t)
	app, other := cluster.Client("app"), cluster.Client("other")
	create(t, "in/drafts/a")
	input := "in/drafts/a"
	expect(t, encryption(t, app, options{}), exit.OK, map[string]string{input: "encrypted"})

	// Each step meets the output of the one before.
	expectRuns(t, encryption(t, app, options{mode: "layered"}), input, "skipped", "skipped")
	expectRuns(t, encryption(t, app, options{mode: "sealed"}), input, "mode layered", "encrypted")
	expectRuns(t, encryption(t, app, options{}), input, "mode sealed", "encrypted")
	expectRuns(t, encryption(t, app, options{armored: true}), input, "--armor", "encrypted")
	expectRuns(t, encryption(t, app, options{}), input, "--armor", "encrypted")
	expectRuns(t, encryption(t, app, options{aad: "shop/"}), input, "other associated data", "encrypted")
	expectRuns(t, encryption(t, other, options{}), input, "skipped", "encrypted")

	cluster.Rotate("default")
	j := encryption(t, other, options{})
	expectRuns(t, j, input, "skipped", "skipped")
	for r, err := range app.Keyset("default").Rotate(t.Context(), client.NewDirectory("out"), client.RotateOptions{}) {
		check(t, err, r.Err)
	}
	expectRuns(t, j, input, "skipped", "skipped")

	check(t, os.Rename("in/drafts", "in/invoices"), os.Rename("out/drafts", "out/invoices"))
	input = "in/invoices/a"
	expectRuns(t, j, input, "another path", "encrypted")

	j.Terms.Keyset = &client.KeysetInfo{ID: "another", Modes: j.Terms.Keyset.Modes}
	j.SkipExisting = true
	expect(t, j, exit.Partial, map[string]string{input: "another keyset"})
}

// 0.18.0 writes no origin, and carries one over to the output that replaces it, under a new stamp.
func TestOriginOfAnotherStampSaysNothing(t *testing.T) {
	requireStamps(t)
	app := taetest.NewCluster(t, 3, 2).Client("app")
	for _, former := range []string{"", "shop/", "mall/"} {
		create(t, "in/a")
		carried := ""
		if former != "" {
			expect(t, encryption(t, app, options{aad: former}), exit.OK, map[string]string{"in/a": "encrypted"})
			carried = readAttribute("out/a.tae", originAttribute)
		}
		touch(t, "in/a", 7)
		j := encryption(t, app, options{aad: "shop/"})
		replacing := j
		replacing.Overwrite = true
		expect(t, replacing, exit.OK, map[string]string{"in/a": "encrypted"})
		writeAttribute("out/a.tae", originAttribute, carried)

		expectRuns(t, j, "in/a", "skipped", "encrypted")
	}
}

// Files that were written within one tick of the clock have equal times.
func TestAnotherInputOfEqualSizeAndTimes(t *testing.T) {
	requireStamps(t)
	for _, j := range []Job{{}, {Decrypt: true}} {
		create(t, "in/a.tae", "on/a.tae")
		output, err := j.outputName("a.tae")
		check(t, err)
		expect(t, j, exit.OK, map[string]string{"in/a.tae": "->"})
		info, err := os.Lstat("out/" + output)
		check(t, err)
		other, err := os.Lstat("on/a.tae")
		check(t, err)
		writeAttribute("out/"+output, stampAttribute, stampOf(other)+j.stampSuffix(info))

		j.Inputs, j.Overwrite = []string{"on"}, true
		expect(t, j, exit.OK, map[string]string{"on/a.tae": "->"})
		wantContents(t, "out", map[string]string{output: "on/a.tae"})
	}
}

// Otherwise the storage could confirm a guess of the associated data.
func TestOriginNeedsTheClientsKey(t *testing.T) {
	cluster := clusterWithTwoClients(t)
	var tags []string
	for _, name := range []string{"app", "other"} {
		terms := encryption(t, cluster.Client(name), options{}).Terms
		tags = append(tags, terms.origin(1, "1 4 7 8", []byte("patient-4711")).aad)
	}
	if tags[0] == tags[1] {
		t.Errorf("two clients have the tag %s", tags[0])
	}
}

// Only root can change the attributes of a read-only file.
func TestReadOnlyOutputGetsNewRecords(t *testing.T) {
	requireStamps(t)
	app := taetest.NewCluster(t, 3, 2).Client("app")
	create(t, "in/a")
	expect(t, encryption(t, app, options{aad: "shop/"}), exit.OK, map[string]string{"in/a": "encrypted"})
	check(t, os.Chmod("out/a.tae", 0o400))

	expectRuns(t, encryption(t, app, options{aad: "mall/"}), "in/a", "other associated data", "encrypted")
	expectRuns(t, encryption(t, app, options{aad: "shop/"}), "in/a", "other associated data", "encrypted")
}

// A rotation replaces an object by another file with the same plaintext.
func TestRestoreResumesAfterARotation(t *testing.T) {
	requireStamps(t)
	create(t)
	check(t, os.Mkdir("in", 0o700))
	want := map[string]string{}
	after := map[string]string{"rotated": "april", "edited": "march", "longer": "april 1", "shorter": "apr"}
	for name := range after {
		check(t, os.WriteFile("in/"+name+suffix, []byte("april"), 0o600))
		want["in/"+name+suffix] = "decrypted"
	}
	expect(t, Job{Decrypt: true}, exit.OK, want)

	for name, content := range after {
		check(t, os.WriteFile("new", []byte(content), 0o600), os.Rename("new", "in/"+name+suffix))
		touch(t, "in/"+name+suffix, 7)
		want["in/"+name+suffix] = "older than the input"
	}
	want["in/rotated.tae"] = "skipped"
	expect(t, Job{Decrypt: true, SkipExisting: true}, exit.Partial, want)
	wantContents(t, "out", map[string]string{"rotated": "april", "edited": "april", "longer": "april", "shorter": "april"})
}
