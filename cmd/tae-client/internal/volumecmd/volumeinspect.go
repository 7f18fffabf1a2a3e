package volumecmd

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"text/tabwriter"

	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/internal/base/units"
	"github.com/tae/tae/internal/cluster/format"
	"github.com/tae/tae/volume"
)

type volumeInspection struct {
	SchemaVersion int    `json:"schema_version"`
	Kind          string `json:"kind"`
	ID            string `json:"id"`
	Cipher        string `json:"cipher"`
	Size          int64  `json:"size_bytes"`
	SectorSize    int    `json:"sector_bytes"`
	Sparse        bool   `json:"sparse"`
	volumeKeyInspection
	KeysetName  string               `json:"keyset_name,omitempty"`
	NewKey      *volumeKeyInspection `json:"new_key,omitempty"`
	Rekeyed     int64                `json:"rekeyed_bytes,omitempty"`
	NeedsRepair bool                 `json:"needs_repair"`
	Missing     int64                `json:"missing_bytes,omitempty"`
}

type volumeKeyInspection struct {
	Suite   string `json:"suite"`
	Keyset  string `json:"keyset"`
	Epoch   int    `json:"epoch"`
	AuditID string `json:"audit_id"`
}

func Inspect(file *os.File, stream *bufio.Reader) (app.HeaderReport, error) {
	stat, err := file.Stat()
	if err != nil {
		return nil, err
	}
	var headers io.ReaderAt = file
	if !isFileOrDisk(stat) {
		if head, _ := stream.Peek(8); format.Identify(head) != format.Volume {
			return nil, nil
		}
		b, err := io.ReadAll(io.LimitReader(stream, volume.Overhead))
		if err != nil {
			return nil, err
		}
		headers = bytes.NewReader(b)
	}
	info, err := volume.Inspect(headers)
	if errors.Is(err, volume.ErrNotVolume) && isFileOrDisk(stat) {
		return nil, nil
	} else if err != nil {
		return nil, &os.PathError{Op: "inspect", Path: file.Name(), Err: err}
	}
	r := &volumeInspection{
		SchemaVersion: 1, Kind: "volume", ID: info.ID, Cipher: info.Cipher, Size: info.Size, SectorSize: info.SectorSize, Sparse: info.Sparse,
		volumeKeyInspection: volumeKeyInspection(info.Keys[0]), Rekeyed: info.Rekeyed, NeedsRepair: info.NeedsRepair,
	}
	if len(info.Keys) > 1 {
		r.NewKey = (*volumeKeyInspection)(&info.Keys[1])
	}
	if stat.Mode().IsRegular() {
		r.Missing = max(info.StoredSize-stat.Size(), 0)
	}
	return r, nil
}

func (r *volumeInspection) KeysetFields() (string, *string) { return r.Keyset, &r.KeysetName }

func (r *volumeInspection) Print(out io.Writer) error {
	keyset := r.Keyset
	if r.KeysetName != "" {
		keyset += " (" + r.KeysetName + ")"
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "kind\t%s\nid\t%s\ncipher\t%s\nsize\t%s\nsector\t%d bytes\nsparse\t%v\n", r.Kind, r.ID, r.Cipher, units.FormatSize(r.Size), r.SectorSize, r.Sparse)
	fmt.Fprintf(w, "suite\t%s\nkeyset\t%s\nepoch\t%d\naudit id\t%s\n", r.Suite, keyset, r.Epoch, r.AuditID)
	if r.NewKey != nil {
		fmt.Fprintf(w, "rekey\tunfinished: %s done, new key in epoch %d\n", units.FormatSize(r.Rekeyed), r.NewKey.Epoch)
	}
	if r.NeedsRepair {
		fmt.Fprintln(w, "warning\ta header copy is damaged or out of date; `tae-client rotate` repairs it")
	}
	if r.Missing > 0 {
		fmt.Fprintf(w, "warning\ttruncated, or a header backup: %s missing\n", units.FormatSize(r.Missing))
	}
	return w.Flush()
}
