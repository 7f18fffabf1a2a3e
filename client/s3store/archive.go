package s3store

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/sdk/storemeta"
)

const (
	epochsHeader = metadataHeader + "Tae-Epochs"
	maxMetadata  = 2000 // bytes of user metadata that S3 accepts
	// uploadDelay allows for retries between the making of a record and its upload.
	uploadDelay = 5 * time.Minute
)

var errArchived = errors.New("the object is archived; restore it and run again, or keep its epoch")

// An epochRecord is metadata that says what archived content depends on, so that a check needs
// no restore. It identifies its upload, because programs copy metadata to other content.
type epochRecord struct {
	etag    string
	size    int64
	time    int64 // Unix seconds, by the server's clock
	origins []storemeta.Origin
}

func (r epochRecord) String() string {
	text := fmt.Sprintf("v1 %s %d %d", r.etag, r.size, r.time)
	for _, o := range r.origins {
		text += fmt.Sprintf(" %x:%d", o.Keyset, o.Epoch)
	}
	return text + " end"
}

// parseEpochRecord accepts only what String writes. That comparison catches every error.
func parseEpochRecord(text string) (r epochRecord, ok bool) {
	words := strings.Fields(text)
	if len(words) < 5 {
		return r, false
	}
	r.etag = words[1]
	r.size, _ = strconv.ParseInt(words[2], 10, 64)
	r.time, _ = strconv.ParseInt(words[3], 10, 64)
	for _, word := range words[4 : len(words)-1] {
		keyset, number, _ := strings.Cut(word, ":")
		id, _ := hex.DecodeString(keyset)
		epoch, _ := strconv.ParseUint(number, 10, 16)
		o := storemeta.Origin{Epoch: uint16(epoch)}
		copy(o.Keyset[:], id)
		r.origins = append(r.origins, o)
	}
	return r, r.String() == text
}

// describes reports whether the record was made for the object. Under SSE-KMS the ETag is no
// digest and cannot be predicted, so the time of the upload stands in for it.
func (r epochRecord) describes(h *head) bool {
	if !strings.HasPrefix(h.header.Get(encryptionHeader), "aws:kms") {
		return r.size == h.size && r.etag == h.etag
	}
	modified, err := http.ParseTime(h.header.Get("Last-Modified"))
	return r.size == h.size && err == nil && modified.Sub(time.Unix(r.time, 0)).Abs() <= uploadDelay
}

// archives reports whether an upload with these attributes cannot be read without a restore.
func (a attributes) archives() bool {
	class := a[classHeader]
	return class == "GLACIER" || class == "DEEP_ARCHIVE"
}

// addRecord reports whether the metadata had room for the record.
func (a attributes) addRecord(r epochRecord) bool {
	a[epochsHeader] = r.String()
	size := 0
	for name, value := range a.only(metadataHeader) {
		size += len(name) + len(value)
	}
	if size > maxMetadata {
		delete(a, epochsHeader)
	}
	return size <= maxMetadata
}

// fetchRecord completes the head of an archived object from its metadata.
func (s *Store) fetchRecord(ctx context.Context, h *head) error {
	response, err := s.send(ctx, http.MethodHead, h.key, h.query, nil, nil)
	if err != nil && !storemeta.NeedsOrigins(ctx) {
		return fmt.Errorf("reading its metadata: %w", explain(err))
	}
	if err != nil {
		return fmt.Errorf("%w (reading its metadata: %w)", errArchived, explain(err))
	}
	response.Body.Close()
	h.etag, h.size, h.header, h.fetched, h.data = etagOf(response), response.ContentLength, response.Header, time.Now(), nil
	if !storemeta.NeedsOrigins(ctx) {
		h.archived = true
		return nil
	}

	text := h.header.Get(epochsHeader)
	if text == "" {
		return errArchived
	}
	record, ok := parseEpochRecord(text)
	if !ok || !record.describes(h) {
		return &client.SkipError{Reason: "archived, with an epoch record that does not match the object", AtRisk: true}
	}
	h.archived, h.origins = true, record.origins
	return nil
}

// serverTime is the present time by the clock of the server, if it sent one.
func (h *head) serverTime() time.Time {
	date, err := http.ParseTime(h.header.Get("Date"))
	if err != nil {
		return time.Now()
	}
	return date.Add(time.Since(h.fetched))
}
