package client

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/tae/tae/internal/sdk/storemeta"
)

// filled returns a struct none of whose fields is zero.
func filled[T any]() (s T) {
	for field, v := range reflect.ValueOf(&s).Elem().Fields() {
		switch v.Kind() {
		case reflect.Bool:
			v.SetBool(true)
		case reflect.Int:
			v.SetInt(int64(field.Index[0]) + 1)
		case reflect.Float64:
			v.SetFloat(1)
		case reflect.String:
			v.SetString(field.Name)
		case reflect.Func:
			v.Set(reflect.MakeFunc(v.Type(), nil))
		case reflect.Pointer:
			v.Set(reflect.New(v.Type().Elem()))
		}
	}
	return s
}

func TestEveryOptionReachesTheEngine(t *testing.T) {
	o := filled[RotateOptions]()
	got := reflect.ValueOf(o.internal())
	for field := range reflect.TypeOf(o).Fields() {
		if field.Name == "Reencrypt" || field.Name == "NoKeep" { // the latter is deprecated
			continue
		}
		if v := got.FieldByName(field.Name); !v.IsValid() || v.IsZero() {
			t.Errorf("the engine does not get %s", field.Name)
		}
	}
}

// A describedStore has one field of metadata beside each entry.
type describedStore struct {
	*MemoryStore
	field string
}

type describedReader struct {
	io.ReadCloser
	field string
}

func (r describedReader) Metadata() storemeta.Metadata {
	return storemeta.Metadata{Fields: []storemeta.Field{{Name: "note", Value: r.field}}}
}

func (s describedStore) Open(ctx context.Context, name string) (io.ReadCloser, string, error) {
	src, version, err := s.MemoryStore.Open(ctx, name)
	return describedReader{src, s.field}, version, err
}

// A check passes unless it finds the SkipError of data that it could not examine.
func TestWrappedSkipErrorIsFound(t *testing.T) {
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, _ = w.Write([]byte("an object may be in here"))
	_ = w.Close()
	s := describedStore{new(MemoryStore), compressed.String()}
	s.Put("a", []byte("no object"))
	results := 0
	for r, err := range ListHeaders(t.Context(), io.Discard, s, RotateOptions{}) {
		results++
		why, found := errors.AsType[*SkipError](r.Err)
		if err != nil || !found || !why.AtRisk || !strings.HasPrefix(r.Err.Error(), "metadata note: ") {
			t.Errorf("got %v and %v, want a SkipError with AtRisk that names the field", r.Err, err)
		}
	}
	if results != 1 {
		t.Errorf("got %d results, want 1", results)
	}
}

// A skippingStore holds no object by design, and says so in an error of its own.
type skippingStore struct {
	*MemoryStore
	why error
}

func (s skippingStore) Open(context.Context, string) (io.ReadCloser, string, error) {
	return nil, "", s.why
}

func TestSkipErrorOfStoreIsKept(t *testing.T) {
	s := skippingStore{new(MemoryStore), fmt.Errorf("row 7: %w", &SkipError{Reason: "NULL", Expected: true})}
	s.Put("a", nil)
	var got []Rotated
	for r := range ListHeaders(t.Context(), io.Discard, s, RotateOptions{}) {
		got = append(got, r)
	}
	want := Rotated{Name: "a", State: RotateNotObject, Err: s.why}
	if len(got) != 1 || got[0] != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// The engine tests its callbacks for nil: with Tokens, for example, it writes nothing.
func TestMissingCallbacksStayNil(t *testing.T) {
	if got := (RotateOptions{}).internal(); !reflect.ValueOf(got).IsZero() {
		t.Errorf("got %+v, want no option set", got)
	}
}
