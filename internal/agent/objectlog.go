package agent

import (
	"log/slog"
	"strings"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/protocol"
)

// objectsPerLine keeps a line's audit IDs well below the 8 KiB at which syslog cuts it off.
const objectsPerLine = 256

// An objectLog collects the audit IDs of the objects that one request has decrypted. Without
// Config.LogObjects it is nil, and collects nothing.
type objectLog struct{ ids []string }

func (o *objectLog) add(object []byte) {
	if o == nil {
		return
	}
	id := "unknown"
	if header, _, err := protocol.ParseHeader(object); err == nil {
		id = header.AuditID()
	}
	o.ids = append(o.ids, id)
}

// addDecrypted adds the items whose decryption has succeeded.
func (o *objectLog) addDecrypted(items []client.Item, results []client.Result) {
	if o == nil {
		return
	}
	for i, result := range results {
		if result.Err == nil {
			o.add(items[i].Data)
		}
	}
}

func (o *objectLog) isEmpty() bool { return o == nil || len(o.ids) == 0 }

// take removes the IDs for one line, and returns them as its field.
func (o *objectLog) take() slog.Attr {
	line := o.ids[:min(len(o.ids), objectsPerLine)]
	o.ids = o.ids[len(line):]
	return slog.String("objects", strings.Join(line, ","))
}

// logMoreObjects logs the IDs that the request's own line had no room for. Each line repeats the
// caller's IDs, so that a search for an object finds them.
func (rt *route) logMoreObjects(c *call, keyset string, now time.Time) {
	for !c.objects.isEmpty() {
		record := slog.NewRecord(now, slog.LevelInfo, "more objects", 0)
		record.AddAttrs(slog.String("op", rt.op), slog.String("keyset", keyset), slog.String("request_id", c.id))
		record.AddAttrs(callerAttrs(c.Header)...)
		record.AddAttrs(c.objects.take())
		_ = rt.agent.log.Handler().Handle(c.Context(), record)
	}
}
