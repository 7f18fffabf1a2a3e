//go:build system && integration

package data

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

// eachKindOfVolume runs test with a new disk.vol of each kind. They share the cluster of h.
func (h *volumeHost) eachKindOfVolume(t *testing.T, size int, test func(h *volumeHost, kind string)) {
	for _, kind := range []string{"default", "sparse"} {
		for _, sector := range []string{"512", "4096"} {
			t.Run(kind+"/"+sector, func(t *testing.T) {
				h := &volumeHost{t, h.cluster, t.TempDir(), h.socket}
				h.run("tae-client", "volume", "create", "--size", fmt.Sprint(size), "--sector-size", sector,
					fmt.Sprint("--sparse=", kind == "sparse"), "disk.vol")
				test(h, kind)
			})
		}
	}
}

func TestIntegrationVolumeAgreesWithAModel(t *testing.T) {
	testtier.Costly(t)
	t.Parallel()
	const size = 4<<20 + 700 // ends within a sector
	steps := testtier.Pick(t, "3000", "50000")
	newVolumeHost(t).eachKindOfVolume(t, size, func(h *volumeHost, kind string) {
		h.serve(h.serveCommand())
		// Debian's Python has libnbd.
		h.Log(h.run("/usr/bin/python3", "-B", h.absolute("testdata/volume_model.py"), h.socket, kind, steps))
	})
}

const imageSize = 8 << 20

// convertOntoUsedVolume fills a served volume, and converts an image with holes onto target,
// which stands for that volume. The holes of the image begin and end within sectors.
func (h *volumeHost) convertOntoUsedVolume(uri, target string) {
	image := make([]byte, imageSize)
	for i, offset := range []int{512, 1<<20 - 1536, 5<<20 + 2560} {
		copy(image[offset:], e2e.VolumeData(i, 300_000))
	}
	h.check(os.WriteFile(filepath.Join(h.dir, "image.raw"), image, 0o600))
	h.run("qemu-img", "convert", "-f", "raw", "-O", "qcow2", "-o", "cluster_size=512", "image.raw", "image.qcow2")
	h.run("qemu-io", "-f", "raw", "-c", fmt.Sprint("write -P 0xff 0 ", imageSize), uri)

	h.run("qemu-img", "convert", "-n", "-f", "qcow2", "-O", "raw", "image.qcow2", target)
	h.run("qemu-img", "compare", "-f", "qcow2", "-F", "raw", "image.qcow2", target)
	h.run("qemu-img", "compare", "-f", "qcow2", "-F", "raw", "image.qcow2", uri)

	// A comparison believes the holes that the server reports, and this copy does not.
	h.run("nbdcopy", "--no-extents", uri, "read.raw")
	h.run("cmp", "image.raw", "read.raw")
}

func TestIntegrationImageIsConvertedThroughTheSocket(t *testing.T) {
	testtier.Costly(t)
	t.Parallel()
	newVolumeHost(t).eachKindOfVolume(t, imageSize, func(h *volumeHost, _ string) {
		uri := h.serve(h.serveCommand())
		h.convertOntoUsedVolume(uri, uri)
	})
}

func TestIntegrationImageIsConvertedThroughNbdfuse(t *testing.T) {
	testtier.Costly(t)
	fuse, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		t.Skip("needs FUSE:", err)
	}
	fuse.Close()
	t.Parallel()

	newVolumeHost(t).eachKindOfVolume(t, imageSize, func(h *volumeHost, _ string) {
		uri := h.serve(h.serveCommand())
		h.check(os.Mkdir(filepath.Join(h.dir, "plain"), 0o700))
		h.start(h.command("nbdfuse", "plain", "--unix", h.socket))
		h.awaitFile("plain/nbd")
		defer h.run("fusermount3", "-u", "-z", "plain")

		h.convertOntoUsedVolume(uri, "plain/nbd")
	})
}

func (h *volumeHost) awaitFile(name string) {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		_, err := os.Stat(filepath.Join(h.dir, name))
		if err == nil || time.Now().After(deadline) {
			h.check(err)
			return
		}
	}
}

func TestIntegrationExportChecksTheSizeOfADevice(t *testing.T) {
	testtier.Costly(t)
	if _, err := os.Stat("/dev/loop-control"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and loop devices")
	}
	t.Parallel()
	h := newVolumeHost(t)
	const size = 1 << 20
	before := e2e.VolumeData(1, size)
	h.check(os.WriteFile(filepath.Join(h.dir, "device.raw"), before, 0o600))
	device := strings.TrimSpace(h.run("losetup", "--find", "--show", "device.raw"))
	defer h.run("losetup", "--detach", device)
	wantContent := func(want []byte) {
		t.Helper()
		got, err := os.ReadFile(device)
		h.check(err)
		if !bytes.Equal(got, want) {
			t.Error("the device has the wrong content")
		}
	}

	h.run("tae-client", "volume", "create", "--size", fmt.Sprint(size+1), "long.vol")
	named := h.command("tae-client", "volume", "export", "long.vol", device)
	redirected := h.command("sh", "-c", `"$0" volume export long.vol - > "$1"`, named.Path, device)
	for _, export := range []*exec.Cmd{named, redirected} {
		out, _ := export.CombinedOutput()
		if export.ProcessState.ExitCode() != 3 || !bytes.Contains(out, []byte("room for 1048576 of 1048577 bytes")) {
			t.Errorf("%v: %s", export.ProcessState, out)
		}
		wantContent(before)
	}

	// A device is no new file, so the holes have to be written.
	h.run("tae-client", "volume", "create", "--sparse", "--size", fmt.Sprint(size), "fits.vol")
	h.run("tae-client", "volume", "export", "fits.vol", device)
	wantContent(make([]byte, size))
}

// The commands of "Back up a volume" in docs/volumes.md run as written.
func TestIntegrationVolumeBackupExcludesARekey(t *testing.T) {
	testtier.Costly(t)
	t.Parallel()
	testtier.Program(t, "flock")
	h := newVolumeHost(t)
	image := e2e.VolumeData(1, 1<<20)
	h.check(os.WriteFile(filepath.Join(h.dir, "image.raw"), image, 0o600))
	h.run("tae-client", "volume", "import", "image.raw", "disk.vol")
	h.check(os.Mkdir(filepath.Join(h.dir, "backups"), 0o700))
	blocks := e2e.PageBlocks(t, "volumes.md", "## Back up a volume")
	local := strings.NewReplacer("/var/backups/volumes", "backups", "DATE", "*")
	recipe, restore := local.Replace(blocks[0].Text), local.Replace(blocks[1].Text)
	wantBackups := func(want int) []string {
		t.Helper()
		backups, err := filepath.Glob(filepath.Join(h.dir, "backups", "*"))
		h.check(err)
		if len(backups) != want {
			t.Fatalf("got the backups %q, want %d", backups, want)
		}
		return backups
	}

	// A rekey holds the same lock as a server that writes.
	server := h.serveCommand()
	h.serve(server)
	if out, err := h.command("sh", "-c", recipe).CombinedOutput(); err == nil || !bytes.Contains(out, []byte("lock")) {
		t.Errorf("a backup of a locked volume: %v, %s", err, out)
	}
	wantBackups(0)
	h.stop(server)

	// This cp tries a rekey before it copies.
	client := filepath.Join(e2e.Bin, "tae-client")
	out := h.run("sh", "-c", `cp() { "$0" volume rekey disk.vol; command cp "$@"; }`+"\n"+recipe, client)
	if !strings.Contains(out, "the volume is in use") {
		t.Errorf("a rekey during the backup: %s", out)
	}

	h.run("tae-client", "volume", "rekey", "disk.vol")
	backup := wantBackups(1)[0]

	// A restore must not overwrite a volume that is served.
	h.run("cp", "disk.vol", "rekeyed.vol")
	server = h.serveCommand()
	h.serve(server)
	if out, err := h.command("sh", "-c", restore).CombinedOutput(); err == nil || !bytes.Contains(out, []byte("lock")) {
		t.Errorf("a restore of a served volume: %v, %s", err, out)
	}
	h.stop(server)
	h.run("cmp", "rekeyed.vol", "disk.vol")

	h.run("sh", "-c", restore)
	h.run("cmp", backup, "disk.vol")
	h.run("tae-client", "volume", "export", "disk.vol", "restored.raw")
	h.run("cmp", "image.raw", "restored.raw")
}
