package filestore

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/tae/tae/internal/cluster/format"
)

// typedEntry lets a file stand in for a device, which takes privileges to create.
type typedEntry struct {
	fs.DirEntry
	mode fs.FileMode
}

func (e typedEntry) Type() fs.FileMode { return e.mode }

func TestOnlyBlockDevicesWithVolumesAreListed(t *testing.T) {
	firstCopy := format.FrameVolume(format.VolumeVersion, 0, nil)
	secondCopy := append(make([]byte, format.VolumeSlot), format.FrameVolume(format.VolumeVersion, 1, nil)...)
	for name, c := range map[string]struct {
		mode           fs.FileMode
		content        []byte // nil cannot be read
		listed, warned bool
	}{
		"volume":               {fs.ModeDevice, firstCopy, true, false},
		"damaged first header": {fs.ModeDevice, secondCopy, true, false},
		"other content":        {fs.ModeDevice, []byte("ext4"), false, false},
		"empty":                {fs.ModeDevice, []byte{}, false, false},
		"unreadable":           {fs.ModeDevice, nil, false, true},
		"character device":     {fs.ModeDevice | fs.ModeCharDevice, firstCopy, false, false},
		"pipe":                 {fs.ModeNamedPipe, nil, false, false},
	} {
		path := filepath.Join(t.TempDir(), "disk")
		if c.content != nil {
			if err := os.WriteFile(path, c.content, 0o600); err != nil {
				t.Fatal(err)
			}
		}

		warned := false
		run := NewRun(&Store{}, nil, func(error) { warned = true })
		why := listing{Store: run.Store, isVolume: run.isVolume}.whyIgnored(path, typedEntry{mode: c.mode})
		listed := why == nil
		if listed != c.listed || warned != c.warned || !listed && why.AtRisk {
			t.Errorf("%s: got %#v and warned %t, want listed %t and warned %t", name, why, warned, c.listed, c.warned)
		}
	}
}
