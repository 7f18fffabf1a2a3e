package column

import (
	"database/sql/driver"
	"net/netip"
	"strings"
	"time"

	"github.com/tae/tae/internal/sql/sqltable"
)

// A notation is how applications spell the values of a plaintext column, where that differs
// from the default. They compare such text, so another spelling would hide rows.
type notation string

const (
	// hostAddress omits the /32 or /128 that PostgreSQL adds only when it casts inet to text.
	hostAddress notation = "host"
	// sixDigits keeps the trailing zeros of a fraction of a second in SQLite, as Django and Rails do.
	sixDigits notation = "microseconds"
)

// encodeStored is Type.encodeStored in the column's notation.
func (f *field) encodeStored(c sqltable.Column, value driver.Value) ([]byte, error) {
	if text, ok := value.(string); ok && f.Notation == hostAddress && c.Type == "inet" {
		if prefix, err := netip.ParsePrefix(text); err == nil && prefix.IsSingleIP() {
			value, _, _ = strings.Cut(text, "/")
		}
	}
	return f.kind.encodeStored(c, value)
}

// plaintext is Type.plaintext in this notation.
func (n notation) plaintext(t Type, c sqltable.Column, encoded []byte) driver.Value {
	if n == sixDigits && c.Kind == sqltable.Dynamic {
		if moment, _ := t.decode(encoded).(time.Time); moment.Nanosecond() != 0 {
			return moment.Format(time.DateTime + ".000000")
		}
	}
	return t.plaintext(c, encoded)
}
