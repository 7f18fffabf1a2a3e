package computecmd

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/tae/tae/client"
	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/compute/he"
	"github.com/tae/tae/internal/compute/wire"
)

type tableInspection struct {
	SchemaVersion int    `json:"schema_version"`
	Kind          string `json:"kind"`
	Keyset        string `json:"keyset"`
	KeysetName    string `json:"keyset_name,omitempty"`
	Epoch         uint16 `json:"epoch"`
	Batch         string `json:"batch"`
	Dataset       string `json:"dataset"`
	Table         uint8  `json:"table"`
	Rows          int    `json:"rows"`
	Parts         int    `json:"parts"`
	Columns       int    `json:"columns"`
	Digest        string `json:"digest"`
}

func Inspect(file *os.File, stream *bufio.Reader) (app.HeaderReport, error) {
	if start, _ := stream.Peek(2 + len(wire.Magic)); !wire.IsTable(start) {
		return nil, nil
	}
	start, err := io.ReadAll(io.LimitReader(stream, wire.MaxHead))
	if err != nil {
		return nil, err
	}
	heads, err := tableHeads(file, start)
	if errors.Is(err, client.ErrVersion) {
		return nil, err
	}
	if err != nil {
		return nil, exit.With(exit.Input, err)
	}
	h, rows := heads[0], 0
	for _, part := range heads {
		rows += int(part.Rows)
	}
	return &tableInspection{SchemaVersion: 1, Kind: "table", Keyset: h.Keyset.String(), Epoch: h.Epoch, Batch: h.Batch,
		Dataset: fmt.Sprintf("%x", h.Dataset), Table: h.Table, Rows: rows, Parts: len(heads), Columns: len(h.Pieces) / he.Pieces, Digest: fmt.Sprintf("%x", h.Digest())}, nil
}

func tableHeads(file *os.File, start []byte) ([]*wire.Head, error) {
	if !wire.InParts(start) {
		h, _, err := wire.ParseHead(start)
		return []*wire.Head{h}, err
	}
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, errors.New("a table in parts must be a regular file, since its headers are at its end")
	}
	end := make([]byte, min(size, wire.MaxTrailer))
	if _, err := file.ReadAt(end, size-int64(len(end))); err != nil {
		return nil, err
	}
	return wire.ParseTrailer(start, end)
}

func (t *tableInspection) KeysetFields() (string, *string) { return t.Keyset, &t.KeysetName }

func (t *tableInspection) Print(w io.Writer) error {
	keyset := t.Keyset
	if t.KeysetName != "" {
		keyset += " (" + t.KeysetName + ")"
	}
	_, err := fmt.Fprintf(w, "kind     %s\nkeyset   %s\nepoch    %d\nbatch    %q\ndataset  %s\ntable    %d\nrows     %d\nparts    %d\ncolumns  %d\ndigest   %s\n",
		t.Kind, keyset, t.Epoch, t.Batch, t.Dataset, t.Table, t.Rows, t.Parts, t.Columns, t.Digest)
	return err
}
